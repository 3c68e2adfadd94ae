import type { Logger } from "./log.ts";

/** Progress is reported at most this often. Short commands report nothing. */
const QUIET_MS = 2_000;
const MIB = 1 << 20;

export interface Progress {
  readonly log: Logger;
  /** `done` and `total` are in bytes. `total` is 0 if it is not known. */
  at(what: string, done: number, total?: number): void;
  say(text: string): void;
}

/** `write` receives complete lines. `now` returns milliseconds. */
export function createProgress(write: (text: string) => void, now: () => number): Progress {
  let next = now() + QUIET_MS;
  const say = (text: string): void => write(`${text}\n`);
  const nowAndThen = (text: () => string): void => {
    if (now() < next) return;
    next = now() + QUIET_MS;
    say(text());
  };
  const mib = (bytes: number): string => String(Math.ceil(bytes / MIB));
  return {
    say,
    at(what, done, total = 0) {
      nowAndThen(() => `${what}: ${mib(done)}${total === 0 ? "" : ` of ${mib(total)}`} MiB`);
    },
    log: {
      debug: () => undefined,
      info: (fields, message) => nowAndThen(() => `${message} ${JSON.stringify(fields)}`),
      warn: (fields, message) => say(`warning: ${message} ${JSON.stringify(fields)}`),
      error: (fields, message) => say(`error: ${message} ${JSON.stringify(fields)}`),
    },
  };
}
