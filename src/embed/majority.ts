import { PATIENT } from "../api/call-limits.ts";
import type { Env } from "../platform/env.ts";
import type { Member } from "../server/member/member.ts";

const POLL_MS = 2;

/** What the other members of a test cluster know about a member. */
export interface MemberState {
  /** Whether it runs or starts, and is not isolated. */
  readonly isPresent: boolean;
  /** Whether it has begun to start, and does not serve clients yet. */
  readonly isStarting: boolean;
  /** Undefined if the other members cannot reach it. */
  readonly connected: Member | undefined;
}

/** A member that was isolated does so for a moment after its return. One that has withdrawn would never end the wait. */
const sendsClientsAway = ({ server }: Member): boolean =>
  (server.readiness.refusal ?? server.readiness.sendingAway) !== undefined && !server.withdrawn.aborted;

/** Waits for the majority of a test cluster, unless the test has killed or isolated too many members. */
export class Majority {
  readonly #env: Env;
  readonly #all: MemberState[] = [];

  constructor(env: Env) {
    this.#env = env;
  }

  add(member: MemberState): void {
    this.#all.push(member);
  }

  /** Undefined before a member has read its data. A test can add and remove members. */
  get #voters(): number | undefined {
    const [latest] = this.#connected.map(({ server }) => server.state).sort((a, b) => b.appliedIndex - a.appliedIndex);
    return latest?.cluster.members().filter(({ role }) => role === "voter").length;
  }

  get #connected(): Member[] {
    return this.#all.flatMap(({ connected }) => connected ?? []);
  }

  get #hasMajority(): boolean {
    return 2 * this.#all.filter(({ isPresent }) => isPresent).length > (this.#voters ?? this.#all.length);
  }

  /**
   * Resolves with the members of the majority, when each serves clients and has applied everything that is committed.
   * Resolves with none as soon as there is no majority.
   */
  async current(): Promise<readonly Member[]> {
    for (; this.#hasMajority; await this.pause()) {
      if (this.#all.some(({ isPresent, isStarting, connected }) => isPresent && (isStarting || !connected))) continue;
      const members = this.#connected;
      if (members.some(sendsClientsAway)) continue;
      if ((await this.#catchUp(members)) && !members.some(sendsClientsAway)) return members;
    }
    return [];
  }

  pause(): Promise<void> {
    return new Promise((resolve) => this.#env.setTimer(() => resolve(), POLL_MS));
  }

  /** Returns false if a member has ended or was isolated meanwhile. */
  async #catchUp(members: readonly Member[]): Promise<boolean> {
    const areAllThere = (): boolean => members.every((member) => this.#connected.includes(member));
    let isWaiting = true;
    const changed = async (): Promise<void> => {
      while (isWaiting && areAllThere()) await this.pause();
    };
    try {
      await Promise.race([Promise.all(members.map(({ server }) => server.readBarrier(PATIENT))), changed()]);
    } catch (error) {
      if (areAllThere()) throw error;
    } finally {
      isWaiting = false;
    }
    return areAllThere();
  }
}
