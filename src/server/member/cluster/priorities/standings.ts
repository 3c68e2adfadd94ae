import { hexId } from "../../../../api/ids.ts";
import { answerIn, ask, whyUnanswered } from "../../../peer/question.ts";
import type { Replicator } from "../../../replication/replicator.ts";
import { assumedStanding, DEFAULT_PRIORITY, parseStanding, STANDING, type Standing } from "./standing.ts";

/** In election timeouts. A member that restarts with the default priority says nothing, so its standing must expire. */
const VALID_FOR = 3;

export interface StandingsDeps {
  readonly ownFor: (receiver: bigint) => Standing;
  readonly onHeard: (standing: Standing) => void;
}

/** Exchanges standings with the other voters, and keeps the last one of each. A cluster without priorities exchanges none. */
export class Standings {
  /** Whether this member, or a voter that it has heard since its start, has another priority than the default. */
  hasSeenPriorities: boolean;
  readonly #replicator: Replicator;
  readonly #deps: StandingsDeps;
  readonly #heard = new Map<bigint, { readonly standing: Standing; readonly at: number }>();

  constructor(replicator: Replicator, deps: StandingsDeps) {
    this.#replicator = replicator;
    this.#deps = deps;
    this.hasSeenPriorities = replicator.config.leaderPriority !== DEFAULT_PRIORITY;
  }

  of(id: bigint): Standing | undefined {
    return this.#heard.get(id)?.standing;
  }

  forgetOld(): void {
    const { env, config } = this.#replicator;
    for (const [id, { at }] of this.#heard) if (env.now() - at > VALID_FOR * config.electionMs) this.#heard.delete(id);
  }

  /** Only a voter with another priority than the default announces itself. */
  announce(): void {
    const { config, raft, memberId, transport, isStopping } = this.#replicator;
    if (config.leaderPriority === DEFAULT_PRIORITY || !raft.voters.includes(memberId) || isStopping) return;
    for (const id of raft.voters)
      if (id !== memberId && transport.activeSince(id) !== undefined) void this.exchange(id);
  }

  /** Resolves with whether the voter has given a valid answer. */
  async exchange(id: bigint): Promise<boolean> {
    const { log } = this.#replicator;
    const body = Buffer.from(JSON.stringify(this.#deps.ownFor(id)));
    const outcome = await ask(this.#replicator, id, STANDING, { body });
    if (outcome.kind === "answered" || outcome.kind === "unsupported") {
      this.#accept(id, answerIn(outcome) ?? assumedStanding(hexId(id)));
      return true;
    }
    log.debug({ "remote-peer-id": hexId(id), error: whyUnanswered(outcome) }, "could not get the priority of a member");
    return false;
  }

  /** Serves STANDING. Returns undefined unless the request is the standing of another voter. */
  answer(request: Buffer): Standing | undefined {
    const { raft, memberId } = this.#replicator;
    const standing = parseStanding(request);
    const id = raft.voters.find((voter) => voter !== memberId && hexId(voter) === standing?.member);
    if (standing === undefined || id === undefined) return undefined;
    this.#accept(id, standing);
    return this.#deps.ownFor(id);
  }

  #accept(id: bigint, standing: Standing): void {
    this.#heard.set(id, { standing, at: this.#replicator.env.now() });
    if (standing.priority !== DEFAULT_PRIORITY) this.hasSeenPriorities = true;
    this.#deps.onHeard(standing);
  }
}
