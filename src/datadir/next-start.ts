/** Checks, without changing anything, what a running member would read at its next start. */
import { X509Certificate } from "node:crypto";
import { access, constants, readdir, readFile, realpath, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { codeOf, ignoring, isError } from "../../storage/is-error.ts";
import { segmentsAmong } from "../../storage/wal/wal-segment.ts";
import type { Config } from "../config/config.ts";
import { readJoinToken } from "../config/join.ts";
import type { Logger } from "../platform/logging/log.ts";
import { JOURNAL } from "../platform/logging/log-journal.ts";
import { isSecureUrl, parseAddress } from "../platform/network/address.ts";
import type { NamedFile, TlsConfig } from "../platform/tls/tls-config.ts";
import { TlsFiles } from "../platform/tls/tls-files.ts";
import { memberDirOf, stateFiles } from "./state-files.ts";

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

export class NextStart {
  readonly #running: Config;
  readonly #deps: NextStartDeps;
  /** Parsing keys takes milliseconds, so a check that has passed is repeated only after a change. */
  readonly #passed = new Map<string, string>();

  constructor(running: Config, deps: NextStartDeps) {
    this.#running = running;
    this.#deps = deps;
  }

  readonly check = async (place: Place): Promise<Obstacle[]> => {
    const running = this.#running;
    const found: Obstacle[] = [];
    let next = running;
    try {
      next = this.#deps.readConfig();
    } catch (error) {
      found.push({ reason: "its --config-file is missing or invalid; its log has the error", detail: textOf(error) });
    }
    const checks = [
      () =>
        checkDirectory("data-dir", running.dataDir, next.dataDir).then(() =>
          checkDirectory("wal-dir", running.walDir, next.walDir),
        ),
      () => checkData(running),
      () => checkPlace(running, next, place),
      () => checkJoinToken(next),
      () => checkLogFiles(next),
      () => this.#checkTls(next.clientTls, true),
      () => this.#checkTls(next.peerTls, place.members > 1 && next.listenPeerUrls.some(isSecureUrl)),
      () => this.#checkTokenKeys(next),
    ];
    for (const check of checks) {
      try {
        await check();
      } catch (error) {
        found.push({ reason: textOf(error) });
      }
    }
    return found;
  };

  async #checkTls(tls: TlsConfig | undefined, isUsed: boolean): Promise<void> {
    // A start creates these certificates if they are missing.
    if (tls === undefined || tls.selfSigned !== undefined) return;
    const { files, endpoint, clientCertRequired } = tls;
    const paths = Object.values(files).map((file?: NamedFile) => file?.path);
    await this.#ifChanged(endpoint, [tls, isUsed], paths, async () => {
      new TlsFiles(tls, this.#deps.log);
      if (!isUsed) return;
      await checkUsage(files.cert, "serverAuth");
      if (endpoint === "peer" && clientCertRequired) await checkUsage(files.clientCert ?? files.cert, "clientAuth");
    });
  }

  async #checkTokenKeys(config: Config): Promise<void> {
    const { authToken } = config;
    if (authToken.kind === "simple") return;
    const paths = [authToken.privateKeyFile, authToken.publicKeyFile];
    await this.#ifChanged("token", authToken, paths, () => this.#deps.openTokenSigner(config));
  }

  async #ifChanged(
    name: string,
    settings: unknown,
    paths: readonly (string | undefined)[],
    check: () => Promise<unknown>,
  ): Promise<void> {
    // `check` reports a file that cannot be read, with its flag.
    const files = await Promise.all(
      paths.map((path) => (path === undefined ? undefined : stat(path).catch(() => undefined))),
    );
    // A pipe can be read only once.
    if (files.some((file) => file !== undefined && !file.isFile() && !file.isDirectory())) return;
    const version = JSON.stringify([settings, files.map((file) => [file?.ino, file?.size, file?.ctimeMs])]);
    if (this.#passed.get(name) === version) return;
    await check();
    this.#passed.set(name, version);
  }
}

async function checkUsage(file: NamedFile | undefined, usage: "serverAuth" | "clientAuth"): Promise<void> {
  if (file === undefined) return;
  const usages: readonly string[] | undefined = new X509Certificate(await readFile(file.path)).keyUsage;
  if (usages === undefined || usages.includes(USAGES[usage]) || usages.includes(USAGES.any)) return;
  throw new Error(`--${file.flag} ${file.path} lacks the extended key usage ${usage}: issue a certificate with it`);
}

async function checkDirectory(flag: string, used: string, next: string): Promise<void> {
  if (next === used || (await ignoring(["ENOENT"], realpath(next))) === (await realpath(used))) return;
  throw new Error(`its --config-file now sets ${flag} to ${next}, but the data is in ${used}`);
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
  if (next.forceNewCluster) {
    throw new Error("it has --force-new-cluster, and would leave the other members: start it without that setting");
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
  // A pipe can be read only once. `readJoinToken` reports a missing file.
  if (!(await stat(join.tokenFile).catch(() => undefined))?.isFIFO()) readJoinToken(join);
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

const textOf = (error: unknown): string => (isError(error) ? error.message : String(error));
