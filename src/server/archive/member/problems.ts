import { QuietLog } from "../../../platform/logging/quiet-log.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { ProblemKind } from "../status.ts";
import type { Activity } from "./state.ts";

const MAX_TEXT_LENGTH = 1_000;

export const NO_RECIPIENT =
  "the archive is encrypted, so this member uploads nothing without --archive-recipient: add that, or choose another --archive";

/** Each cause has its kind and its log message. */
const CAUSES = {
  unseen: ["unshared", "this member does not see what the leader has archived"],
  replaced: ["unshared", "the archive was replaced"],
  identity: ["keys", "this member could not decrypt its archive"],
  recipient: ["keys", "this member cannot write to the encrypted archive"],
  rival: ["rival", "another cluster has written to the archive"],
  verification: ["verification", "the verification of the archive has failed"],
  clock: ["clock", "the clocks of the members differ"],
  retention: ["retention", "the retention of a member is unknown"],
} as const satisfies Record<string, readonly [ProblemKind, string]>;

type Cause = keyof typeof CAUSES;

/** What is wrong with the archive at the moment, in words for operators. No decision depends on these texts. */
export class Problems {
  readonly #url: string;
  readonly #log: QuietLog;
  readonly #texts = new Map<Cause, string>();
  readonly #failures = new Map<Activity, string>();

  constructor(replicator: Replicator, url: string) {
    this.#url = url;
    this.#log = new QuietLog(replicator.env, replicator.log);
  }

  get byKind(): Map<ProblemKind, string> {
    const problems = new Map<ProblemKind, string>();
    // One failure may explain another: a store stays full because it cannot be pruned.
    const failures = [...new Set(this.#failures.values())].join("; ");
    if (this.#failures.size > 0) problems.set("access", failures.slice(0, MAX_TEXT_LENGTH));
    for (const [cause, text] of this.#texts) problems.set(CAUSES[cause][0], text);
    return problems;
  }

  get(cause: Cause): string | undefined {
    return this.#texts.get(cause);
  }

  /** Undefined ends the problem. */
  set(cause: Cause, text: string | undefined): void {
    const [error, message] = [text?.slice(0, MAX_TEXT_LENGTH), CAUSES[cause][1]];
    if (error === undefined) return void this.#texts.delete(cause);
    if (error !== this.get(cause)) this.#log.warn({ archive: this.#url, error }, message);
    this.#texts.set(cause, error);
  }

  /** Unlike other problems, a failure is logged again while it lasts. */
  setFailure(activity: Activity, text: string): void {
    const error = text.slice(0, MAX_TEXT_LENGTH);
    this.#log.warn({ archive: this.#url, error }, "could not archive; trying again");
    this.#failures.set(activity, error);
  }

  endFailure(activity: Activity): void {
    this.#failures.delete(activity);
  }
}
