import { stat } from "node:fs/promises";
import { nodeDiskUsage } from "../../../../storage/disk/disk-usage.ts";
import { hexId } from "../../../api/ids.ts";
import { createProgress } from "../../../platform/logging/progress.ts";
import { createNodeEnv } from "../../../platform/node-env.ts";
import { outgoingTls } from "../../../platform/tls/outgoing.ts";
import { TlsFiles } from "../../../platform/tls/tls-files.ts";
import type { Config } from "../../../server/config/config.ts";
import { ReturnError, type Returned, returnToEtcd } from "../../../server/datadir/etcd/return-to-etcd.ts";
import { memberDirOf } from "../../../server/datadir/files/state-files.ts";
import { peerAccess } from "../../../server/peer-access.ts";
import type { RunWithStores } from "../command.ts";
import { clientFlagsOf, openSession } from "../connection/cluster-access.ts";
import { whyUntimely } from "../connection/own-certificate.ts";
import { configOf } from "../data/member-config.ts";
import type { SubcommandDeps } from "../deps.ts";
import { checkedUsage, refuseArguments } from "../failure.ts";
import type { Flags } from "../flags.ts";
import { reportAdoption } from "./adoption-report.ts";
import { refuseRunning } from "./etcd-directory.ts";

export const adopt: RunWithStores = async ({ args, flags, deps }) => {
  refuseArguments(args);
  const { isBack, config, endpoints, clientFlags, peerTls } = checkedUsage(() => requestOf(flags));
  const { session, readAccess } = openSession(clientFlags, deps);
  try {
    if (isBack) {
      await goBack(config, deps);
      return 0;
    }
    const tls = new TlsFiles(peerTls, createProgress(deps.err, deps.now).log);
    const { client: secureContext } = tls.current();
    const untimely = await whyUntimely(secureContext);
    if (untimely !== undefined) deps.err(`warning: ${untimely}\n`);
    const { askPeer } = peerAccess(config, createNodeEnv(), tls);
    const cluster = endpoints && { endpoints, session, access: await readAccess() };
    return (await reportAdoption(config, cluster, askPeer, deps)) ? 0 : 1;
  } catch (error) {
    deps.err(`${isBack ? "Not returned" : "Error"}: ${messageOf(error)}\n`);
    return 1;
  } finally {
    session.close();
  }
};

function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const isForeign = "code" in error && error.code === "EACCES";
  return isForeign ? `${error.message}: run this command as the user of the member` : error.message;
}

function requestOf(flags: Flags) {
  const { check, back, endpoints, cacert, cert, key } = Object.fromEntries(flags.given);
  const dataDir = check ?? back;
  if (!dataDir || (check !== undefined && back !== undefined)) {
    throw new Error("either --check DATA-DIR or --back DATA-DIR is required");
  }
  const config = configOf({ ...flags.givenOf(["wal-dir", "wal-segment-bytes", "max-learners"]), "data-dir": dataDir });
  if (back !== undefined && endpoints !== undefined) throw new Error("--endpoints is only useful with --check");
  const file = (flag: string, path: string | undefined) => (path === undefined ? undefined : { flag, path });
  return {
    isBack: back !== undefined,
    config,
    endpoints: endpoints?.split(",").map((endpoint) => endpoint.trim()),
    clientFlags: clientFlagsOf(flags, { isAlsoForPeers: true }),
    peerTls: outgoingTls({ trustedCa: file("cacert", cacert), cert: file("cert", cert), key: file("key", key) }),
  };
}

async function goBack(config: Config, deps: SubcommandDeps): Promise<void> {
  const { dataDir, walDir } = config;
  const database = `${dataDir}/member/snap/db`;
  await refuseRunning({ path: dataDir, database, walDir });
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
  deps.out(resultOf(config, returned, (await stat(database)).size));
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

/** The quota of the member is a flag, which its directory does not record. So the advice is always given. */
function quotaAdvice(databaseBytes: number): string {
  const mib = Math.ceil(databaseBytes / 2 ** 20);
  const neededMib = Math.ceil(1.25 * mib);
  return (
    `etcd does not compress: its database has ${mib} MiB. It needs --quota-backend-bytes=${neededMib * 2 ** 20} or more; ` +
    `the default of 2 GiB is ${neededMib <= 2048 ? "enough" : "TOO LOW"}. A member at its quota stops all writes of the cluster.`
  );
}

function resultOf({ dataDir }: Config, { member, aside }: Returned, databaseBytes: number): string {
  const lines =
    member === undefined
      ? [`${dataDir} is a data directory of etcd.`]
      : [
          `${dataDir} is a data directory of etcd: member ${hexId(member.memberId)} of cluster ${hexId(member.clusterId)} at entry ` +
            `${member.appliedIndex}, revision ${member.revision}.`,
          `Start etcd ${member.etcdVersion} with the flags that this member had as an etcd.`,
        ];
  return [...lines, quotaAdvice(databaseBytes), `${aside} is no longer needed.`, ""].join("\n");
}
