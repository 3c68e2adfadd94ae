import { hexId } from "../../api/ids.ts";
import { SETTINGS, type SettingsAnswer } from "../config/settings-question.ts";
import { ask, whyUnanswered } from "../peer/question.ts";
import type { Part } from "./part.ts";
import type { Replicator } from "./replicator.ts";

/** Flags change only with a restart, which shows as a new connection. CA files and clocks change at any time. */
const POLL_MS = 60_000;
/** The pause after a failure, or after `askSoon`. */
const RETRY_MS = 10_000;

/** What a peer has told about itself. */
export interface PeerFacts {
  readonly id: bigint;
  readonly settings: SettingsAnswer["settings"];
  /** By `env.now()`. */
  readonly askedAt: number;
  /** The peer's clock is this far ahead, give or take `errorMs`. Negative if it is behind. */
  readonly aheadMs: number;
  readonly errorMs: number;
}

/** Each connection has its own record, so a late answer of a peer's former process replaces nothing. */
interface Link {
  readonly activeSince: number;
  nextAt: number;
  facts?: PeerFacts | undefined;
}

/** Polls the settings and the clock of each connected peer, and keeps the last answer. */
export class KnownPeers implements Part {
  readonly #replicator: Replicator;
  readonly #links = new Map<bigint, Link>();
  readonly #listeners: ((facts: PeerFacts) => void)[] = [];

  constructor(replicator: Replicator) {
    this.#replicator = replicator;
  }

  /** Leaves out the peers that are down or do not tell their settings. An answer can be a minute old. */
  all(): PeerFacts[] {
    return this.#ids.flatMap((id) => this.#links.get(id)?.facts ?? []);
  }

  /** Calls `listener` with each answer that enters `all`. */
  onTold(listener: (facts: PeerFacts) => void): void {
    this.#listeners.push(listener);
  }

  /** For a decision that must not use old answers. Returns those that arrive within an election timeout. */
  async askAfresh(): Promise<PeerFacts[]> {
    const answers = await Promise.all(this.#ids.map((id) => this.#ask(id, this.#replicator.electionMs)));
    return answers.filter((answer) => typeof answer !== "string");
  }

  /** For a peer whose answer is expected to change. */
  askSoon(id: bigint): void {
    const link = this.#links.get(id);
    if (link !== undefined) link.nextAt = Math.min(link.nextAt, this.#replicator.env.now() + RETRY_MS);
  }

  ticked(): void {
    const { env, machine } = this.#replicator;
    for (const id of this.#links.keys()) if (machine.cluster.member(id) === undefined) this.#links.delete(id);
    for (const id of this.#ids) {
      const link = this.#linkTo(id);
      if (link !== undefined && env.now() >= link.nextAt) void this.#poll(id, link);
    }
  }

  get #ids(): bigint[] {
    const { machine, memberId } = this.#replicator;
    return machine.cluster.members().flatMap(({ id }) => (id === memberId ? [] : id));
  }

  #linkTo(id: bigint): Link | undefined {
    const activeSince = this.#replicator.transport.activeSince(id);
    if (activeSince === undefined) this.#links.delete(id);
    else if (activeSince !== this.#links.get(id)?.activeSince) this.#links.set(id, { activeSince, nextAt: 0 });
    return this.#links.get(id);
  }

  async #poll(id: bigint, link: Link): Promise<void> {
    link.nextAt = this.#replicator.env.now() + POLL_MS;
    const answer = await this.#ask(id);
    if (typeof answer === "string") link.facts = undefined;
    if (answer === "failed") this.askSoon(id);
  }

  async #ask(id: bigint, timeoutMs?: number): Promise<PeerFacts | "unsupported" | "failed"> {
    const { env, log } = this.#replicator;
    const link = this.#linkTo(id);
    const askedAt = env.now();
    const outcome = await ask(this.#replicator, id, SETTINGS, { timeoutMs });
    if (outcome.kind === "unsupported") return outcome.kind;
    if (outcome.kind !== "answered") {
      log.debug(
        { "remote-peer-id": hexId(id), error: whyUnanswered(outcome) },
        "could not get the settings of a member",
      );
      return "failed";
    }
    const { settings, now } = outcome.answer;
    // The peer has read its clock at some time during the request.
    const errorMs = (env.now() - askedAt) / 2;
    const facts = { id, settings, askedAt, errorMs, aheadMs: now + errorMs - env.wallClock() };
    if (link !== undefined && link === this.#linkTo(id)) {
      link.facts = facts;
      for (const listener of this.#listeners) listener(facts);
    }
    return facts;
  }
}
