/** The two reasons for which `lock` skips its job: another client holds the lock, or the period has had its run. */
import { spawnSync } from "node:child_process";
import type { Connection } from "../../../client/connection.ts";
import { KeyPrefix } from "../../../client/key-prefix.ts";
import { claimRun } from "../../../client/recipes/claim-run.ts";
import { text } from "../../../client/value-codec.ts";
import { LONGEST_TIMER_MS } from "../../../platform/abortable.ts";
import type { Call } from "../connection/on-cluster.ts";
import { badArguments, CommandFailure, Exit } from "../failure.ts";
import { type Flag, flag } from "../flags.ts";

/** EX_TEMPFAIL of sysexits.h. No error of a command has this code. */
const SKIPPED = 75;
const NOT_FOUND = 127;
const HOUR_MS = 3_600_000;
const LONGEST_WAIT_MS = 500 * HOUR_MS;
const LONGEST_PERIOD_MS = 100_000 * HOUR_MS;

export const SKIPPING_FLAGS: readonly Flag[] = [
  flag("wait", "longest wait for the lock, such as 30s, or 0 for none. Default: no limit", "duration"),
  flag("once-per", "run PROGRAM once in this period, such as 24h. --wait is then 0 by default", "duration"),
].map((each) => ({ ...each, needsValue: true }));

interface Period {
  readonly lengthMs: number;
  /** When the command has started, by the clock of this machine. Cron uses the same clock, so its error cancels out. */
  readonly startedAt: number;
}

export function readSkipping({ args, flags, deps }: Call): { waitMs: number | undefined; period: Period | undefined } {
  const waitMs = Math.ceil(flags.milliseconds("wait"));
  if (flags.text("wait").startsWith("-") || waitMs > LONGEST_WAIT_MS)
    throw badArguments("--wait must be from 0 to 500h. To wait without a limit, leave it out");
  if (!flags.isGiven("once-per")) return { waitMs: flags.isGiven("wait") ? waitMs : undefined, period: undefined };
  const lengthMs = Math.round(flags.milliseconds("once-per"));
  if (lengthMs < 1_000 || lengthMs > LONGEST_PERIOD_MS) throw badArguments("--once-per must be from 1s to 100000h");
  const [, program] = args;
  if (program === undefined) throw badArguments("--once-per needs a program after the name of the lock");
  // A machine that lacks the program would take the period from the others.
  if (spawnSync("/bin/sh", ["-c", 'command -v -- "$0"', program]).status)
    throw new CommandFailure(NOT_FOUND, `the program ${program} was not found`);
  // Without a limit of the wait, the commands would pile up behind a job that is longer than its period.
  return { waitMs, period: { lengthMs, startedAt: Math.round(Date.parse(deps.wallTime()) - deps.now()) } };
}

/** Only a terminal gets the reason, because cron mails all output. */
export const skipped = (reason: string): CommandFailure =>
  new CommandFailure(SKIPPED, "", process.stderr.isTTY ? `Skipped: ${reason}.` : undefined);

/** Limits requests that the library would repeat for as long as an outage lasts. `lastError` may explain the failure. */
export async function answeredWithin<Result>(
  ms: number,
  signal: AbortSignal,
  ask: (limited: AbortSignal) => Promise<Result>,
  lastError: () => Error | undefined = () => undefined,
): Promise<Result> {
  const late = AbortSignal.timeout(Math.min(Math.ceil(ms), LONGEST_TIMER_MS));
  try {
    return await ask(AbortSignal.any([signal, late]));
  } catch (error) {
    if (error !== late.reason) throw error;
    const advice = "Check the cluster with `quorate endpoint health`, or raise --command-timeout.";
    throw lastError() ?? new CommandFailure(Exit.failed, "the cluster has not answered in time", advice);
  }
}

/** Throws unless this command is the first of its period. */
export async function claimPeriod(
  connection: Connection,
  name: string,
  { lengthMs, startedAt }: Period,
  signal: AbortSignal,
): Promise<void> {
  // Below `NAME/`, a key without a lease would block the lock.
  const key = `${name}.runs`;
  const context = { connection, prefix: KeyPrefix.none, codec: text };
  let lastError: Error | undefined;
  const onRetry = (error: Error): void => {
    lastError = error;
  };
  const claim = (limited: AbortSignal) => claimRun(context, key, startedAt, { signal: limited, onRetry }, lengthMs);
  if (!(await answeredWithin(connection.timeoutMs, signal, claim, () => lastError)))
    throw skipped(`the key ${key} records a run in this period`);
}
