import { stat } from "node:fs/promises";
import { parseArgs } from "node:util";
import { nodeDiskUsage } from "../../storage/disk/disk-usage.ts";
import { hexId } from "../api/ids.ts";
import { type Config, parseConfig } from "../config/config.ts";
import { ConfigError } from "../config/flag-values.ts";
import { ReturnError, type Returned, returnToEtcd } from "../datadir/etcd/return-to-etcd.ts";
import { memberDirOf } from "../datadir/state-files.ts";
import { createNodeEnv } from "../platform/node-env.ts";
import { outgoingTls } from "../platform/tls/outgoing.ts";
import type { TlsConfig } from "../platform/tls/tls-config.ts";
import { TlsFiles } from "../platform/tls/tls-files.ts";
import { reportAdoption } from "./adoption-report.ts";
import type { ClusterAccess } from "./cluster-hashes.ts";
import { refuseRunning } from "./etcd-directory.ts";
import { loginOf } from "./login.ts";
import { createProgress } from "./progress.ts";
import type { SubcommandDeps } from "./subcommand.ts";

const USAGE = `Usage: quorate adopt --check DATA-DIR [--endpoints URL[,URL]]
       quorate adopt --back DATA-DIR

  --check  shows whether a member of Quorate can continue with the data of a
           stopped etcd (see --adopt-etcd), and what prevents it. Changes nothing.
           The exit code is 0 only if nothing prevents it. With --endpoints, it also
           compares the data of all running members.
  --back   turns the data directory of a stopped member of Quorate into one of
           etcd. The etcd of the cluster's version then continues as the same
           member, with its old flags.

  --wal-dir           the log, if it is not in DATA-DIR/member/wal
  --wal-segment-bytes, --max-learners
                      the values with which the member was started (--back)
  --endpoints         client URLs of running members (--check)
  --user              NAME:PASSWORD for them, while authentication is enabled
  --cacert            trusted authorities (PEM) of https:// endpoints
  --cert, --key       client certificate (PEM) for them, and its private key
  --help              print this and exit
`;

interface Parsed {
  readonly action: "check" | "back";
  readonly config: Config;
  readonly access: Omit<ClusterAccess, "secureContext"> & { readonly tls: TlsConfig };
}

/** Resolves with the exit code. */
export async function adopt(words: readonly string[], deps: SubcommandDeps): Promise<number> {
  let parsed: Parsed | "help";
  try {
    parsed = parse(words);
  } catch (error) {
    deps.err(`${messageOf(error)}\n\n${USAGE}`);
    return 2;
  }
  if (parsed === "help") {
    deps.out(USAGE);
    return 0;
  }
  const { action, config, access } = parsed;
  try {
    if (action === "back") {
      await goBack(config, deps);
      return 0;
    }
    const { client: secureContext } = new TlsFiles(access.tls, createProgress(deps.err, deps.now).log).current();
    const cluster = access.endpoints.length === 0 ? undefined : { ...access, secureContext };
    return (await reportAdoption(config, cluster, deps)) ? 0 : 1;
  } catch (error) {
    deps.err(`${action === "back" ? "Not returned" : "Error"}: ${messageOf(error)}\n`);
    return 1;
  }
}

function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const isForeign = "code" in error && error.code === "EACCES";
  return isForeign ? `${error.message}: run this command as the user of the member` : error.message;
}

function parse(words: readonly string[]): Parsed | "help" {
  const text = { type: "string" } as const;
  const { values } = parseArgs({
    args: [...words],
    options: {
      check: text,
      back: text,
      "wal-dir": text,
      "wal-segment-bytes": text,
      "max-learners": text,
      endpoints: text,
      user: text,
      cacert: text,
      cert: text,
      key: text,
      help: { type: "boolean", short: "h" },
    },
  });
  const { help, check, back, endpoints, user, cacert, cert, key, ...places } = values;
  if (help === true) return "help";
  const dataDir = check ?? back;
  if (!dataDir || (check !== undefined && back !== undefined)) {
    throw new Error("either --check DATA-DIR or --back DATA-DIR is required");
  }
  const flags = Object.entries({ ...places, "data-dir": dataDir }).map(([name, value]) => `--${name}=${value}`);
  const parsed = parseConfig(flags, {}, () => "");
  if (parsed.kind !== "run") throw new ConfigError(`no directories in ${flags.join(" ")}`);
  if (back !== undefined && endpoints !== undefined) throw new Error("--endpoints is only useful with --check");
  if ((cert === undefined) !== (key === undefined)) throw new Error("--cert and --key are only useful together");
  const file = (flag: string, path: string | undefined) => (path === undefined ? undefined : { flag, path });
  return {
    action: back === undefined ? "check" : "back",
    config: parsed.config,
    access: {
      endpoints: endpoints?.split(",").map((endpoint) => endpoint.trim()) ?? [],
      user: loginOf(user),
      tls: outgoingTls({ trustedCa: file("cacert", cacert), cert: file("cert", cert), key: file("key", key) }),
    },
  };
}

async function goBack(config: Config, deps: SubcommandDeps): Promise<void> {
  const { dataDir, walDir } = config;
  await refuseRunning({ path: dataDir, database: `${dataDir}/member/snap/db`, walDir });
  await refuseOtherUser(config);
  const progress = createProgress(deps.err, deps.now);
  const returned = await returnToEtcd(config, {
    env: createNodeEnv(),
    disk: deps.disk,
    openBackend: deps.openBackend,
    log: progress.log,
    signal: deps.interruption(),
    freeBytes: nodeDiskUsage.freeBytes,
    onProgress: (done, total) => progress.at("writing the database", done, total),
  });
  deps.out(resultOf(config, returned));
}

/** etcd could not open files that belong to another user than its directory. */
async function refuseOtherUser(config: Config): Promise<void> {
  const memberDir = memberDirOf(config);
  const owner = await stat(memberDir).catch(() => undefined);
  const user = process.getuid?.();
  if (owner === undefined || user === undefined || owner.uid === user) return;
  throw new ReturnError(
    `${memberDir} belongs to the user with id ${owner.uid}, and this command runs as ${user}: run it as the user of the member`,
  );
}

function resultOf({ dataDir }: Config, { member, aside }: Returned): string {
  const lines =
    member === undefined
      ? [`${dataDir} is a data directory of etcd.`]
      : [
          `${dataDir} is a data directory of etcd: member ${hexId(member.memberId)} of cluster ${hexId(member.clusterId)} at entry ` +
            `${member.appliedIndex}, revision ${member.revision}.`,
          `Start etcd ${member.etcdVersion} with the flags that this member had as an etcd.`,
        ];
  return [...lines, `${aside} is no longer needed.`, ""].join("\n");
}
