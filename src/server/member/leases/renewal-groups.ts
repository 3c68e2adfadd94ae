import type { Waiter } from "../../../api/waiter.ts";
import type { Deadline } from "./deadline.ts";
import type { LastAnswers } from "./last-answers.ts";

export interface Renewal {
  readonly id: bigint;
  readonly waiter: Waiter<number>;
  readonly held: Deadline | undefined;
}

/** Exactly one method is called for each renewal. */
export interface RenewalOutcomes {
  confirmed(renewal: Renewal): void;
  /** The renewal is covered, and the leader steps down (last-answers.ts). */
  unconfirmed(renewal: Renewal, lateSeconds: number): void;
  failed(renewal: Renewal, error: unknown): void;
}

interface Group {
  readonly confirmed: Promise<void>;
  readonly isCovered: boolean;
  readonly renewals: Renewal[];
}

/** The renewals that wait for a confirmation of the leader. It subscribes only once to the promise that many of them share. */
export class RenewalGroups {
  readonly #lastAnswers: Pick<LastAnswers, "covers" | "add">;
  readonly #outcomes: RenewalOutcomes;
  #newest: Group | undefined;

  constructor(lastAnswers: Pick<LastAnswers, "covers" | "add">, outcomes: RenewalOutcomes) {
    this.#lastAnswers = lastAnswers;
    this.#outcomes = outcomes;
  }

  add(renewal: Renewal, confirmed: Promise<void>): void {
    const isCovered = this.#lastAnswers.covers;
    if (this.#newest?.confirmed !== confirmed || this.#newest.isCovered !== isCovered)
      this.#newest = this.#newGroup(confirmed, isCovered);
    this.#newest.renewals.push(renewal);
  }

  #newGroup(confirmed: Promise<void>, isCovered: boolean): Group {
    const group: Group = { confirmed, isCovered, renewals: [] };
    const end = (tell: (renewal: Renewal) => void): void => {
      if (this.#newest === group) this.#newest = undefined;
      for (const renewal of group.renewals.splice(0)) tell(renewal);
    };
    if (isCovered)
      this.#lastAnswers.add(confirmed, (late) => end((renewal) => this.#outcomes.unconfirmed(renewal, late)));
    confirmed.then(
      () => end((renewal) => this.#outcomes.confirmed(renewal)),
      (error: unknown) => end((renewal) => this.#outcomes.failed(renewal, error)),
    );
    return group;
  }
}
