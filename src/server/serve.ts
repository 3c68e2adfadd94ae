import { readFileSync } from "node:fs";
import { codeOf, isError, messageOf } from "../../storage/is-error.ts";
import { logFilesOf, openLog } from "../platform/logging/log-outputs.ts";
import type { PinoLog } from "../platform/logging/log-pino.ts";
import { releaseProgramDataSoon } from "../platform/memory/program-data.ts";
import { createNodeEnv } from "../platform/node-env.ts";
import { type Ending, endProcess } from "../platform/process/ending.ts";
import { ServiceManager } from "../platform/process/service-manager.ts";
import { createMissingCertificate } from "../platform/tls/self-signed.ts";
import { TlsFiles } from "../platform/tls/tls-files.ts";
import { ThreadedArchive } from "./archive/thread/threaded-archive.ts";
import { createProcessMetrics } from "./client-port/metrics/process-metrics.ts";
import { readIdentities } from "./config/archive.ts";
import { configAgain, configOf } from "./config/command-line.ts";
import type { Config } from "./config/config.ts";
import { flagOf } from "./config/flags.ts";
import type { PeerOptions } from "./config/peer-options.ts";
import { isRestorable } from "./datadir/files/damaged-data.ts";
import { changeAsOwner, openAsOwner, whyNotAsRoot } from "./datadir/files/run-by-root.ts";
import { recover } from "./member/lifecycle/force/force-command.ts";
import type { HealOperator } from "./member/lifecycle/heal/operator.ts";
import type { Host } from "./member/lifecycle/host.ts";
import { Channel } from "./member/lifecycle/joining/channel.ts";
import { restoreAdvice } from "./member/lifecycle/restore-advice.ts";
import { logStart, MemberRunner } from "./member/lifecycle/runner.ts";
import { setVoters } from "./member/lifecycle/sites/set-voters.ts";
import { createNodeHost } from "./node-host.ts";
import { peerAccess } from "./peer-access.ts";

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

/** Repairs the data of a stopped member, and ends the process. `words` are the member's flags. Rejects if the operator declines. */
export async function healOnce(words: readonly string[], operator: HealOperator): Promise<void> {
  const config = configOf(words, readFileSync);
  if (config === undefined) return;
  // The answer "no" is not an error for the log.
  let declined: unknown;
  const ask: HealOperator["ask"] = (losses) =>
    operator.ask(losses).catch((error: unknown) => {
      declined = error;
      throw error;
    });
  const run: Run = async ({ logger }, exit) => {
    for (const tls of [config.peerTls, config.clientTls]) {
      if (tls?.selfSigned === undefined || tls.files.key === undefined) continue;
      await openAsOwner(config, [tls.files.key.path], () => createMissingCertificate(tls, logger));
    }
    // This command serves no requests, so it does not create the file of the audit log.
    const host = await createNodeHost({ ...config, auditLog: undefined }, logger, createProcessMetrics());
    host.watchMemory();
    const runner = new MemberRunner(config, host, { onFatal: () => exit(1), onRemoved: () => exit(1) });
    const warn = (text: string): void => logger.warn({}, text);
    // A signal ends the process at once, which is as safe as a crash.
    await changeAsOwner(config, warn, () => runner.heal({ ...operator, ask })).catch((error: unknown) =>
      error === declined ? host.close() : advising(config, host)(error),
    );
    if (declined !== undefined) return;
    logger.info({}, "start the member as usual");
    await exit(0);
  };
  const opening = openAsOwner(config, logFilesOf(config.log), () => openLog(config.log));
  await runWithLog(opening, run, "failed to heal the member");
  if (declined !== undefined) throw declined;
}

/** Runs a command that talks to the peer ports. `flags` are those of any member, and `options` are those of the command itself. */
export async function commandPeers(
  command: "force-new-cluster" | "set-voters",
  flags: readonly string[],
  options: PeerOptions,
): Promise<void> {
  const config = configOf(flags, readFileSync);
  if (config === undefined) return;
  try {
    if (config.isDrill)
      throw new Error(`${config.dataDir} has the data of a drill, which takes writes without this command`);
    if (config.join === undefined) {
      const advice =
        command === "set-voters"
          ? ""
          : ". Without that flag, stop the member and run `quorate restore` with its settings";
      throw new Error(`this command needs the settings of a member with --join${advice}`);
    }
    const env = createNodeEnv();
    const { logger } = await openLog({ ...config.log, outputs: ["stderr"], rotation: undefined });
    const access = peerAccess(config, env, new TlsFiles(config.peerTls, logger));
    const isAdvertised =
      String(config.settings["initial-advertise-peer-urls"]) !== flagOf("initial-advertise-peer-urls").fallback;
    const common = {
      env,
      channel: new Channel({ env, ...access }, () => undefined),
      urls: [...config.join.founders, ...(isAdvertised ? config.advertisePeerUrls : [])],
      say: (line: string) => process.stdout.write(`${line}\n`),
    };
    if (command === "set-voters") {
      if (options.voters === undefined) throw new Error("name the voters, as in --voters m1,m2,m3");
      return await setVoters({ ...common, names: options.voters });
    }
    const identityFile = options.skipsArchived ? undefined : config.archive?.identityFile;
    const identities = readIdentities("archive-identity-file", identityFile);
    const archive = config.archive && new ThreadedArchive({ place: config.archive.place, recipients: [], identities });
    await recover({ ...common, ...options, archive, archiveIntervalMs: config.archive?.intervalMs });
  } catch (error) {
    // The command line prints the advice of a question that was not answered.
    if (isError(error) && "advice" in error) throw error;
    failWith(`Error: ${messageOf(error)}`);
  }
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
function advising(config: Config, host: Host): (error: unknown) => Promise<never> {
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

type Run = (log: PinoLog, exit: Exit) => Promise<void>;

async function runWithLog(opening: Promise<PinoLog>, run: Run, failure: string): Promise<void> {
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
