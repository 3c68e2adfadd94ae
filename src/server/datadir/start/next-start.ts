/** Checks, without changing anything, what a running member would read at its next start. */
import { X509Certificate } from "node:crypto";
import { access, constants, readdir, readFile, realpath, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { codeOf, ignoring, messageOf } from "../../../../storage/is-error.ts";
import { segmentsAmong } from "../../../../storage/wal/wal-segment.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import { JOURNAL } from "../../../platform/logging/log-journal.ts";
import { isSecureUrl, parseAddress } from "../../../platform/network/address.ts";
import type { NamedFile, TlsConfig } from "../../../platform/tls/tls-config.ts";
import { TlsFiles } from "../../../platform/tls/tls-files.ts";
import type { Config } from "../../config/config.ts";
import { readJoinToken } from "../../config/join.ts";
import { memberDirOf, stateFiles } from "../files/state-files.ts";

export interface Obstacle {
  /** Appears in the metrics, which need no login. */
  readonly reason: string;
  /** Only for the log, because it may quote a file. */
  readonly detail?: string;
  /** Set if the obstacle is between this member and that one. */
  readonly peer?: bigint;
}

/** What the cluster knows of the member. */
export interface Place {
  readonly peerUrls: readonly string[];
  readonly members: number;
}

export interface NextStartDeps {
  readonly log: Logger;
  /** Reads the settings again. Throws if they are wrong. */
  readonly readConfig: () => Config;
  readonly openTokenSigner: (config: Config) => Promise<unknown>;
}

const USAGES = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2", any: "2.5.29.37.0" };

/** Parsing keys takes milliseconds, so a check that has passed is repeated only after a change. */
type Passed = Map<string, string>;

export function nextStartCheck(running: Config, deps: NextStartDeps): (place: Place) => Promise<Obstacle[]> {
  const passed: Passed = new Map();
  return async (place) => {
    const found: Obstacle[] = [];
    let next = running;
    try {
      next = deps.readConfig();
    } catch (error) {
      found.push({
        reason: "its --config-file is missing or invalid; its log has the error",
        detail: messageOf(error),
      });
    }
    const checks = [
      () => checkDirectories(running, next),
      () => checkData(running),
      async () => checkPlace(running, next, place),
      () => checkJoinToken(next),
      () => checkLogFiles(next),
      () => checkTls(passed, deps.log, next.clientTls, true),
      () => checkTls(passed, deps.log, next.peerTls, place.members > 1 && next.listenPeerUrls.some(isSecureUrl)),
      () => checkTokenKeys(passed, deps, next),
    ];
    for (const check of checks) await check().catch((error: unknown) => found.push({ reason: messageOf(error) }));
    return found;
  };
}

async function checkTls(passed: Passed, log: Logger, tls: TlsConfig | undefined, isUsed: boolean): Promise<void> {
  // A start creates these certificates if they are missing.
  if (tls === undefined || tls.selfSigned !== undefined) return;
  const { files, endpoint, clientCertRequired } = tls;
  const paths = Object.values(files).map((file?: NamedFile) => file?.path);
  const version = await versionOf([tls, isUsed], paths);
  if (version === undefined || passed.get(endpoint) === version) return;
  new TlsFiles(tls, log);
  if (isUsed) await checkUsage(files.cert, "serverAuth");
  if (isUsed && endpoint === "peer" && clientCertRequired)
    await checkUsage(files.clientCert ?? files.cert, "clientAuth");
  passed.set(endpoint, version);
}

async function checkTokenKeys(passed: Passed, deps: NextStartDeps, config: Config): Promise<void> {
  const { authToken } = config;
  if (authToken.kind === "simple") return;
  const version = await versionOf(authToken, [authToken.privateKeyFile, authToken.publicKeyFile]);
  if (version === undefined || passed.get("token") === version) return;
  await deps.openTokenSigner(config);
  passed.set("token", version);
}

/** Returns a text that changes with the settings and the files. Undefined if one is a pipe, which can be read only once. */
async function versionOf(settings: unknown, paths: readonly (string | undefined)[]): Promise<string | undefined> {
  const files = await Promise.all(paths.map(statOf));
  if (files.some((file) => file !== undefined && !file.isFile() && !file.isDirectory())) return undefined;
  return JSON.stringify([settings, files.map((file) => [file?.ino, file?.size, file?.ctimeMs])]);
}

/** The check that reads a file reports its errors, with its flag. */
const statOf = async (path?: string) => (path === undefined ? undefined : await stat(path).catch(() => undefined));

async function checkUsage(file: NamedFile | undefined, usage: "serverAuth" | "clientAuth"): Promise<void> {
  if (file === undefined) return;
  const usages: readonly string[] | undefined = new X509Certificate(await readFile(file.path)).keyUsage;
  if (usages === undefined || usages.includes(USAGES[usage]) || usages.includes(USAGES.any)) return;
  throw new Error(`--${file.flag} ${file.path} lacks the extended key usage ${usage}: issue a certificate with it`);
}

async function checkDirectories(running: Config, next: Config): Promise<void> {
  for (const [flag, key] of Object.entries({ "data-dir": "dataDir", "wal-dir": "walDir" } as const)) {
    const [used, wanted] = [running[key], next[key]];
    if (wanted === used || (await ignoring(["ENOENT"], realpath(wanted))) === (await realpath(used))) continue;
    throw new Error(`its --config-file now sets ${flag} to ${wanted}, but the data is in ${used}`);
  }
}

async function checkData(config: Config): Promise<void> {
  const memberDir = memberDirOf(config);
  const { state } = stateFiles(memberDir);
  for (const directory of [memberDir, state, config.walDir]) {
    await checkAccess(directory, constants.R_OK | constants.W_OK | constants.X_OK);
    for (const name of await readdir(directory)) {
      if (/\.(wal|seg)$/.test(name)) await checkAccess(join(directory, name), constants.R_OK | constants.W_OK);
    }
  }
  segmentsAmong(config.walDir, await readdir(config.walDir));
}

/** The member may remove a file meanwhile. */
async function checkAccess(path: string, mode: number): Promise<void> {
  await ignoring(["ENOENT"], access(path, mode)).catch((error: unknown) => {
    throw new Error(`it cannot read and write ${path} (${codeOf(error)})`);
  });
}

function checkPlace(running: Config, next: Config, { peerUrls, members }: Place): void {
  if (members < 2) return;
  if (next.forceNewCluster && !running.forceNewCluster) {
    throw new Error(
      "its --config-file now sets --force-new-cluster, so it would leave the other members if they are down",
    );
  }
  // A proxy may forward a peer URL to any port, so only a change counts.
  const listens = ({ listenPeerUrls }: Config): boolean =>
    listenPeerUrls.some((own) => peerUrls.map(portOf).includes(portOf(own)));
  if (listens(running) && !listens(next) && next.join === undefined) {
    throw new Error(
      `its --config-file now sets listen-peer-urls to ${next.listenPeerUrls}, but its peers use ${peerUrls}`,
    );
  }
}

async function checkJoinToken({ join }: Config): Promise<void> {
  if (join?.tokenFile === undefined) return;
  // A pipe can be read only once.
  if (!(await statOf(join.tokenFile))?.isFIFO()) readJoinToken(join);
}

function portOf(url: string): string {
  const address = parseAddress(url);
  return address?.kind === "tcp" ? `${address.port} ${address.isSecure}` : url;
}

async function checkLogFiles({ log, auditLog }: Config): Promise<void> {
  const files = log.outputs
    .filter((name) => !["stdout", "stderr", JOURNAL].includes(name))
    .map((path) => ({ flag: "log-outputs", path, rotation: log.rotation }));
  if (auditLog !== undefined) files.push({ flag: "audit-log", ...auditLog });
  for (const { flag, path, rotation } of files) {
    try {
      const exists = (await ignoring(["ENOENT"], stat(path))) !== undefined;
      // With rotation, a start creates the directory.
      await ignoring(rotation === undefined ? [] : ["ENOENT"], access(exists ? path : dirname(path), constants.W_OK));
    } catch (error) {
      throw new Error(`--${flag}: cannot open ${path} (${codeOf(error)})`);
    }
  }
}
