import { messageOf } from "../../../storage/is-error.ts";
import { errors } from "../../api/errors.ts";
import { abortable } from "../../client/abortable.ts";
import { QuietLog } from "../../platform/logging/quiet-log.ts";
import type { Replica } from "../../replica/replica.ts";
import type { ProblemKind } from "../status.ts";

const MAX_TEXT_LENGTH = 1_000;
const FAILED = "could not archive; trying again";

/** Each cause has its kind and its log message. */
const CAUSES = {
  round: ["access", FAILED],
  base: ["access", FAILED],
  pruning: ["access", FAILED],
  unseen: ["unshared", "this member does not see what the leader has archived"],
  replaced: ["unshared", "the archive was replaced"],
  identity: ["keys", "this member could not decrypt its archive"],
  recipient: ["keys", "this member cannot write to the encrypted archive"],
  rival: ["rival", "another cluster has written to the archive"],
  verification: ["verification", "the verification of the archive has failed"],
  clock: ["clock", "the clocks of the members differ"],
} as const satisfies Record<string, readonly [ProblemKind, string]>;

type Cause = keyof typeof CAUSES;

/** What is wrong with the archive at the moment. No problem of the archive stops the member. */
export class Problems {
  readonly #replica: Replica;
  readonly #url: string;
  readonly #signal: AbortSignal;
  readonly #log: QuietLog;
  readonly #texts = new Map<Cause, string>();

  constructor(replica: Replica, url: string, signal: AbortSignal) {
    this.#replica = replica;
    this.#url = url;
    this.#signal = signal;
    this.#log = new QuietLog(replica.env, replica.log);
  }

  get byKind(): Map<ProblemKind, string> {
    return new Map([...this.#texts].map(([cause, text]) => [CAUSES[cause][0], text]));
  }

  get(cause: Cause): string | undefined {
    return this.#texts.get(cause);
  }

  /** Undefined ends the problem. */
  set(cause: Cause, text: string | undefined): void {
    const [error, message] = [text?.slice(0, MAX_TEXT_LENGTH), CAUSES[cause][1]];
    if (error === undefined) return void this.#texts.delete(cause);
    if (message === FAILED || error !== this.get(cause)) this.#log.warn({ archive: this.#url, error }, message);
    this.#texts.set(cause, error);
  }

  /** A failure of the work is a problem until the next attempt succeeds. Never rejects. */
  async attempt(cause: "round" | "base" | "pruning", work: () => Promise<void>): Promise<void> {
    try {
      this.#signal.throwIfAborted();
      await abortable(work(), this.#signal);
      this.set(cause, undefined);
    } catch (error) {
      if (this.#signal.aborted || error === errors.stopped) return;
      this.#replica.observer.archiveFailures++;
      this.set(cause, messageOf(error));
    }
  }
}
