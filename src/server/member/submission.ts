import type { ResponseHeader } from "../../../proto/generated/etcdserverpb.ts";
import type { Waiter } from "../../api/waiter.ts";
import type { Logger } from "../../platform/logging/log.ts";
import type { Applied } from "../state/machine.ts";

/** A response header whose fields can still be set. */
export type OpenHeader = { -readonly [Name in keyof ResponseHeader]: ResponseHeader[Name] };

export interface SubmissionDeps {
  readonly log: Logger;
  /** Checks the quota after a command of this cost was applied. Undefined if the store is within its quota. */
  readonly acceptance: (costs: number) => Promise<void> | undefined;
  /** Sets all fields except the revision (H-1). */
  readonly complete: (header: OpenHeader) => void;
}

/** Receives the result of a client's command, and gives the caller the response or the error. */
export class Submission implements Waiter<Applied> {
  readonly costs: number;
  readonly #deps: SubmissionDeps;
  readonly #caller: Waiter<unknown>;

  constructor(deps: SubmissionDeps, costs: number, caller: Waiter<unknown>) {
    this.#deps = deps;
    this.costs = costs;
    this.#caller = caller;
  }

  succeed({ result }: Applied): void {
    if (result.kind === "error") {
      this.fail(result.error);
      return;
    }
    const response = result.kind === "response" ? result.response : undefined;
    const acceptance = this.#deps.acceptance(this.costs);
    if (acceptance === undefined) this.#answer(response);
    else this.#answerAfter(acceptance, response);
  }

  fail(error: unknown): void {
    this.#caller.fail(error);
  }

  /** A caller that throws has had its answer, and gets no second one. */
  #answerAfter(acceptance: Promise<void>, response: unknown): void {
    acceptance
      .then(
        () => this.#answer(response),
        (error: unknown) => this.fail(error),
      )
      .catch((error: unknown) => this.#deps.log.error({ error: String(error) }, "failed to answer a request"));
  }

  /** Changes the response in place: it was created for this caller only. */
  #answer(response: unknown): void {
    const header = (response as { readonly header?: OpenHeader } | undefined)?.header;
    if (header !== undefined) this.#deps.complete(header);
    this.#caller.succeed(response);
  }
}
