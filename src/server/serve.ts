import { readFileSync } from "node:fs";
import { codeOf, isError, messageOf } from "../../storage/is-error.ts";
import { openLog } from "../platform/logging/log-outputs.ts";
import type { PinoLog } from "../platform/logging/log-pino.ts";
import { releaseProgramDataSoon } from "../platform/memory/program-data.ts";
import { type Ending, endProcess } from "../platform/process/ending.ts";
import { ServiceManager } from "../platform/process/service-manager.ts";
import { createProcessMetrics } from "./client-port/metrics/process-metrics.ts";
import { configAgain, configOf } from "./config/command-line.ts";
import type { Config } from "./config/config.ts";
import { isRestorable } from "./datadir/files/damaged-data.ts";
import { whyNotAsRoot } from "./datadir/files/run-by-root.ts";
import type { Host } from "./lifecycle/host.ts";
import { restoreAdvice } from "./lifecycle/restore-advice.ts";
import { logStart, MemberRunner } from "./lifecycle/runner.ts";
import { createNodeHost } from "./node-host.ts";

const LOG_FLUSH_MS = 2_000;

const REMOVED_ADVICE = "if this member is to return to the cluster, run `quorate heal` with its settings instead";
const NOT_WRITABLE = "this member needs a directory of its own that it may write to: see --data-dir and --wal-dir";
const ROOM = "this member needs room for its state, and 64 MB at a time for its log";
/** For a start that has failed with this code. */
const ADVICE: Readonly<Record<string, string>> = {
  EADDRINUSE: "another process listens there: stop it, or choose another address for the --listen-...-urls",
  EADDRNOTAVAIL: "this machine has no such address: choose one of its own for the --listen-...-urls",
  EACCES:
    "start this member (or its container) as the user who owns its data, or choose a directory that it may write to: " +
    "see --data-dir and --wal-dir",
  EPERM: NOT_WRITABLE,
  EROFS: NOT_WRITABLE,
  ENOTDIR: NOT_WRITABLE,
  EMFILE: "raise the limit of open files (ulimit -n)",
  EDQUOT: `the quota of the file system is used up: ${ROOM}`,
  ENOSPC: `the disk is full: ${ROOM}`,
};

/** Runs a member until a signal or an error ends the process. `words` are its flags. */
export async function serve(words: readonly string[]): Promise<void> {
  const config = configOf(words, readFileSync);
  if (config === undefined) return;
  await runWithLog(
    openLog(config.log),
    (log, exit) => runMember(config, log, exit, words),
    "failed to start the member",
  );
}

function failWith(line: string): void {
  process.stderr.write(`${line}\n`);
  process.exitCode = 1;
}

/** An error with further fields for its log line. */
class AdvisedError extends Error {
  readonly fields: object;

  constructor(cause: Error, fields: object) {
    super(cause.message, { cause });
    this.fields = fields;
  }
}

/** Returns a handler that throws the error again, with the way to the readable data if the error is about damage. */
export function advising(config: Config, host: Host): (error: unknown) => Promise<never> {
  return async (error) => {
    if (!isRestorable(error)) throw error;
    // A disk that fails again must not hide the first error.
    const fields = await restoreAdvice(config, host, Boolean(process.env["QUORATE_IN_IMAGE"])).catch(
      (cause: unknown) => ({
        advice: `see quorate restore --help. The exact command is unknown: ${messageOf(cause)}`,
      }),
    );
    throw fields === undefined ? error : new AdvisedError(error, fields);
  };
}

export type Run = (log: PinoLog, exit: Exit) => Promise<void>;

export async function runWithLog(opening: Promise<PinoLog>, run: Run, failure: string): Promise<void> {
  const log = await opening.catch((error: unknown) => failWith(messageOf(error)));
  if (log === undefined) return;
  try {
    await run(log, async (ending) => {
      await log.flush(LOG_FLUSH_MS);
      endProcess(ending);
    });
  } catch (error) {
    const advice = error instanceof AdvisedError ? error.fields : { advice: ADVICE[codeOf(error) ?? ""] };
    log.fatal({ error: messageOf(error), ...advice }, failure);
    await log.flush(LOG_FLUSH_MS);
    process.exit(1);
  }
}

type Exit = (ending: Ending) => Promise<void>;

/** Resolves when the member has started. `exit` is called when it has stopped or failed. */
async function runMember(config: Config, pino: PinoLog, exit: Exit, words: readonly string[]): Promise<void> {
  const { logger: log, fatal } = pino;
  logStart(config, log);
  const advice = whyNotAsRoot(config);
  if (advice !== undefined) log.warn({ advice }, "this member runs as root on the data of another user");
  const serviceManager = new ServiceManager(process.env, log);
  let hasEnded = false;
  let isStopping = false;
  const onFatal = (reason: unknown): void => {
    if (hasEnded) return;
    hasEnded = true;
    fatal(
      { error: messageOf(reason), stack: isError(reason) ? reason.stack : undefined },
      "this member cannot go on and stops",
    );
    void exit(1);
  };
  const stop = async (ending: Ending): Promise<void> => {
    if (isStopping) return;
    isStopping = true;
    void serviceManager.stopping();
    await member.stop();
    await host.auditLog?.flush();
    if (ending === 0)
      log.warn({ "data-dir": config.dataDir, advice: REMOVED_ADVICE }, "data-dir used by this member must be removed");
    log.info({ name: config.name }, "closed etcd server");
    hasEnded = true;
    await exit(ending);
  };
  const host = await createNodeHost(config, log, createProcessMetrics(), () => configAgain(words) ?? config);
  host.watchMemory();
  const endExtension = serviceManager.extendStart();
  const onOpened: Host["onOpened"] = async (data) => {
    endExtension();
    return data;
  };
  const onRemoved = () => void stop(0).catch(onFatal);
  const member = new MemberRunner(config, { ...host, onOpened }, { onFatal, onRemoved });
  const onSignal = (signal: NodeJS.Signals): void => {
    if (!isStopping) log.info({ signal }, "received signal; shutting down");
    stop(signal).catch(onFatal);
  };
  process.on("uncaughtException", onFatal);
  process.on("unhandledRejection", onFatal);
  process.on("SIGTERM", () => onSignal("SIGTERM"));
  process.on("SIGINT", () => onSignal("SIGINT"));
  // A launcher that started this member with an IPC channel has ended. No signal would follow.
  process.once("disconnect", () => onSignal("SIGTERM"));
  await host.waitForPredecessor();
  if (isStopping) return;
  await member.start().catch(advising(config, host));
  if (!isStopping && !hasEnded) await serviceManager.ready();
  releaseProgramDataSoon(log);
}
