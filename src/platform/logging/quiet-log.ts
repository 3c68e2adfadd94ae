import { Budget, type Rate } from "../budget.ts";
import type { Env } from "../env.ts";
import type { Logger } from "./log.ts";

/** Once in ten seconds. */
const RARE: Rate = { burst: 1, perSecond: 0.1 };

/**
 * Logs warnings that a client or peer can cause at will. Each text is logged up to a rate. There must be only a few
 * different texts. A line has the number of lines with the same text that were left out before it, as `suppressed`.
 */
export class QuietLog {
  readonly #env: Env;
  readonly #logger: Logger;
  readonly #rate: Rate;
  readonly #texts = new Map<string, { readonly lines: Budget; suppressed: number }>();

  constructor(env: Env, logger: Logger, rate = RARE) {
    this.#env = env;
    this.#logger = logger;
    this.#rate = rate;
  }

  warn(fields: object, msg: string): void {
    const text = this.#texts.get(msg) ?? { lines: new Budget(this.#rate), suppressed: 0 };
    this.#texts.set(msg, text);
    if (!text.lines.spend(this.#env.now())) {
      text.suppressed++;
      return;
    }
    const { suppressed } = text;
    text.suppressed = 0;
    this.#logger.warn(suppressed === 0 ? fields : { ...fields, suppressed }, msg);
  }
}
