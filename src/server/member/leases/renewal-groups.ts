import type { Waiter } from "../../../api/waiter.ts";
import type { Deadline } from "./deadline.ts";

export interface Renewal {
  readonly id: bigint;
  readonly waiter: Waiter<number>;
  readonly held: Deadline | undefined;
}

/** Exactly one method is called for each renewal. */
export interface RenewalOutcomes {
  confirmed(renewal: Renewal): void;
  failed(renewal: Renewal, error: unknown): void;
}

interface Group {
  readonly confirmed: Promise<void>;
  readonly renewals: Renewal[];
}

/** The renewals that wait for a confirmation of the leader. It subscribes only once to the promise that many of them share. */
export class RenewalGroups {
  readonly #outcomes: RenewalOutcomes;
  #newest: Group | undefined;

  constructor(outcomes: RenewalOutcomes) {
    this.#outcomes = outcomes;
  }

  add(renewal: Renewal, confirmed: Promise<void>): void {
    if (this.#newest?.confirmed !== confirmed) this.#newest = this.#newGroup(confirmed);
    this.#newest.renewals.push(renewal);
  }

  #newGroup(confirmed: Promise<void>): Group {
    const group: Group = { confirmed, renewals: [] };
    const end = (tell: (renewal: Renewal) => void): void => {
      if (this.#newest === group) this.#newest = undefined;
      for (const renewal of group.renewals) tell(renewal);
    };
    confirmed.then(
      () => end((renewal) => this.#outcomes.confirmed(renewal)),
      (error: unknown) => end((renewal) => this.#outcomes.failed(renewal, error)),
    );
    return group;
  }
}
