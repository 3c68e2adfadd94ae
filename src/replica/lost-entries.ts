import { HEAL_ADVICE } from "../datadir/damaged-data.ts";
import type { Env } from "../platform/env.ts";
import type { Logger } from "../platform/log.ts";

/** Often enough that the reason is near the end of the log, among the requests that fail because of it. */
const REPEAT_MS = 10_000;

/**
 * Tells the operator that this member has lost entries which it had acknowledged. Its leader does not send them again, so the
 * member gets no further entries, and does not become ready.
 */
export class LostEntries {
  readonly #env: Pick<Env, "now">;
  readonly #log: Logger;
  readonly #onFound: (() => void) | undefined;
  #toldAt: number | undefined;

  constructor(env: Pick<Env, "now">, log: Logger, onFound?: () => void) {
    this.#onFound = onFound;
    this.#env = env;
    this.#log = log;
  }

  readonly found = ({ last, acknowledged }: { readonly last: number; readonly acknowledged: number }): void => {
    const now = this.#env.now();
    if (this.#toldAt !== undefined && now - this.#toldAt < REPEAT_MS) return;
    this.#toldAt = now;
    this.#log.error(
      { "last-index": last, "acknowledged-index": acknowledged },
      "this member has lost log entries that it had acknowledged: its data directory is an older copy, or the disk has lost " +
        `writes; give it its newest data directory back, or replace it by a new member, or ${HEAL_ADVICE}`,
    );
    this.#onFound?.();
  };
}
