import { setTimeout as delay } from "node:timers/promises";
import { must } from "../../../../raft/assert.ts";
import { type Client, LeaseLostError, RequestError } from "../../../../src/client/exports.ts";
import { inParallel } from "../../../support/harness.ts";
import { CallEndedError } from "./doomed-connection.ts";
import { type Site, VOTERS } from "./site.ts";
import { visit } from "./visit.ts";

const PROGRAMS_AT_A_TIME = 8;
const PROGRAMS_PER_CHORE = 25;
const ATTEMPTS = 20;
/** Enough history for the watches of the running programs. */
const KEPT_REVISIONS = 200;
export const CHORE_KEY = "chores";

/** Short-lived programs at all members, and the chores of an operator between them. */
export class Traffic {
  /** How often each error has ended a program or a chore. */
  readonly failures = new Map<string, number>();
  readonly #site: Site;
  #programs = 0;
  #chores = 0;

  constructor(site: Site) {
    this.#site = site;
  }

  /** Runs a number of programs, not a time, so a slow machine finds the same leaks as a fast one. */
  async run(programs: number): Promise<void> {
    const { members } = this.#site.cluster;
    const end = this.#programs + programs;
    await inParallel(PROGRAMS_AT_A_TIME, async () => {
      while (this.#programs < end) {
        const number = this.#programs++;
        const member = must(members[number % members.length], "a member");
        const isTidy = Math.floor(number / members.length) % 2 === 0;
        await this.repeatUntilDone((attempt) => visit(this.#site, member, `${number}-${attempt}`, isTidy));
        if (number % PROGRAMS_PER_CHORE === 0) await this.#doChores(this.#chores++);
      }
    });
  }

  async #doChores(round: number): Promise<void> {
    const { members } = this.#site.cluster;
    await using local = this.#site.connect("root", [must(members[round % members.length], "a member")]);
    await using root = this.#site.connect("root");
    await this.repeatUntilDone(() => compact(root));
    await this.repeatUntilDone(() => readSnapshot(local, "abandon"));
    await this.repeatUntilDone(() => readSnapshot(local, "finish"));
    await this.repeatUntilDone(() => root.cluster.moveLeader(must(VOTERS[round % VOTERS.length], "a voter")));
  }

  /** A change of the leader may fail a request, and a stall of the machine may end a lease. */
  async repeatUntilDone(work: (attempt: number) => Promise<void>): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await work(attempt);
      } catch (error) {
        const isExpected = [RequestError, LeaseLostError, CallEndedError].some((kind) => error instanceof kind);
        if (!isExpected || attempt === ATTEMPTS) throw error;
        this.failures.set(String(error), (this.failures.get(String(error)) ?? 0) + 1);
        await delay(attempt * 100);
      }
    }
  }
}

async function compact(root: Client): Promise<void> {
  const { revision } = await root.put(CHORE_KEY, "");
  try {
    await root.cluster.compact(revision - KEPT_REVISIONS);
  } catch (error) {
    // Each rest compacts the whole history.
    if (!(error instanceof RequestError && error.reason === "compacted")) throw error;
  }
}

async function readSnapshot(root: Client, end: "abandon" | "finish"): Promise<void> {
  for await (const _ of root.cluster.snapshot()) if (end === "abandon") return;
}
