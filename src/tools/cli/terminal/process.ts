/** Connects a subcommand with the streams, the signals and the exit code of this process. */
import { type Ending, endProcess } from "../../../platform/process/ending.ts";
import type { Terminal } from "../deps.ts";

/** What a shell reports for a process that SIGPIPE has ended. */
const SIGPIPE_EXIT = 141;

export async function runInProcess(run: (terminal: Terminal) => Promise<number>): Promise<void> {
  let ending: Ending = 0;
  // bin/quorate then has a listener that does nothing.
  const isIgnored = process.listenerCount("SIGINT") > 0;
  const interruption = (evenIfIgnored = false): AbortSignal => {
    const interrupted = new AbortController();
    for (const signal of ["SIGINT", "SIGTERM"] as const) {
      if (signal === "SIGINT" && isIgnored && !evenIfIgnored) continue;
      process.on(signal, () => {
        ending = signal;
        interrupted.abort(new Error(`interrupted (${signal})`));
      });
    }
    return interrupted.signal;
  };
  let failureCode = 1;
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    // The reader has seen enough, as in `quorate get --prefix / | head`. Node ignores the signal that would end the process.
    if (error.code === "EPIPE") process.exit(SIGPIPE_EXIT);
    process.stderr.write(`Error: the output cannot be written: ${error.message}\n`);
    process.exit(failureCode);
  });
  const code = await run({
    // `performance` takes two milliseconds to load.
    now: () => process.uptime() * 1_000,
    wallTime: () => new Date().toISOString(),
    out: (text) => process.stdout.write(text),
    err: (text) => process.stderr.write(text),
    interruption,
    setFailureCode: (code) => {
      failureCode = code;
    },
  });
  if (code === 0 || ending === 0) process.exitCode = code;
  else endProcess(ending);
}
