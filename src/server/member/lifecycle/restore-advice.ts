/** Tells the operator of a member that refuses its damaged data where the data can come from, the best source first. */
import { resolve } from "node:path";
import { messageOf } from "../../../../storage/is-error.ts";
import { timeText } from "../../archive/catalog.ts";
import { timelineIdOf } from "../../archive/objects.ts";
import { readOverview } from "../../archive/overview.ts";
import type { Config } from "../../config/config.ts";
import { isLogApart, quoted } from "../../datadir/etcd/etcd-refusal.ts";
import { stateToSalvage } from "../../datadir/files/install.ts";
import { logFilesIn } from "../../datadir/files/state-files.ts";
import { askMembers } from "../../datadir/start/join.ts";
import { readOwnTimeline } from "../../datadir/timeline/own-timeline.ts";
import { withTimeout } from "../../replication/timers.ts";
import type { Host } from "./host.ts";
import { ASK_MS, urlsAtAllSites } from "./survey.ts";

const ARCHIVE_MS = 5_000;
const IN_CONTAINER =
  "Stop the container first, and run each command in a new one: put `docker run --rm -it --volumes-from CONTAINER IMAGE` before it, " +
  "with the --user of the container if it has one";

export interface RestoreAdvice {
  readonly advice: string;
  readonly command: string;
  /** Puts the restored data in place, so that the settings of the member can stay. Undefined with a separate --wal-dir. */
  readonly "next-command": string | undefined;
}

/** Returns fields for the log, or undefined if the disk has no data to restore. */
export async function restoreAdvice(
  config: Config,
  host: Host,
  isInImage: boolean,
): Promise<RestoreAdvice | undefined> {
  const storeFiles = await host.disk.list(await stateToSalvage(host.disk, config));
  if (storeFiles.length === 0 && (await logFilesIn(host.disk, config.walDir)).length === 0) return undefined;
  const better = (await Promise.all([peerAdvice(config, host), archiveAdvice(config, host)])).flat();
  const [dataDir, walDir] = [resolve(config.dataDir), resolve(config.walDir)];
  // The new directories are inside the old ones, which may be the only places where the member can write.
  const name = await unusedName(config, host);
  const targets = [`--data-dir=${dataDir}/${name}`, ...(isLogApart(config) ? [`--wal-dir=${walDir}/${name}-wal`] : [])];
  const urls = config.advertisePeerUrls;
  const command = [
    ...["quorate", "restore", dataDir, ...(isLogApart(config) ? [`--source-wal-dir=${walDir}`] : []), ...targets],
    `--name=${config.name}`,
    `--initial-advertise-peer-urls=${urls.join()}`,
    `--initial-cluster=${urls.map((url) => `${config.name}=${url}`).join()}`,
  ];
  const start = isLogApart(config)
    ? `Then start this member with ${targets.map(quoted).join(" ")}`
    : `Then run \`next-command\`, which puts the new data in place and keeps the old in ${dataDir}/before-${name}, and start this member as before`;
  const sentences = [
    ...better,
    "If no other member can heal this one, run `command`. It copies all that is readable into a new cluster of one member, says what " +
      "is lost, and does not change the damaged data",
    start,
    ...(isInImage ? [IN_CONTAINER] : []),
  ];
  return {
    advice: sentences.join(". "),
    command: command.map(quoted).join(" "),
    "next-command": isLogApart(config) ? undefined : switchCommand(dataDir, name),
  };
}

/** A restore writes `snap/db` last, so the command changes nothing unless the restore has succeeded. */
function switchCommand(dataDir: string, name: string): string {
  const steps = [
    `cd ${quoted(dataDir)}`,
    `ls ${name}/member/snap/db`,
    `mkdir before-${name}`,
    `mv member before-${name}/`,
    `mv ${name}/member .`,
    `rmdir ${name}`,
  ];
  return `sh -c ${quoted(steps.join(" && "))}`;
}

async function unusedName({ dataDir, walDir }: Config, { disk }: Host): Promise<string> {
  const used = new Set([...(await disk.list(dataDir)), ...(await disk.list(walDir))]);
  for (let number = 1; ; number++) {
    const name = `restore-${number}`;
    if (![name, `before-${name}`, `${name}-wal`].some((each) => used.has(each))) return name;
  }
}

async function peerAdvice(config: Config, host: Host): Promise<string[]> {
  const urls = urlsAtAllSites(config);
  if (urls.length === 0) return [];
  const answers = await Promise.all(urls.map((url) => askMembers(url, ASK_MS.other, host)));
  const running = urls.filter((_, at) => answers[at] !== undefined && !("error" in answers[at]));
  const heal = "run quorate heal with the flags of this member";
  return running.length > 0
    ? [`Other members are running (${running.join(", ")}), so ${heal}`]
    : [
        `The other members (${urls.join(", ")}) do not answer, but may have more data. If one can start, start it, and ${heal}`,
      ];
}

async function archiveAdvice(config: Config, { archive, disk, env }: Host): Promise<string[]> {
  if (archive === undefined) return [];
  const restore = `restore the archive instead (quorate restore ${quoted(archive.url)}, with the other flags of \`command\`)`;
  try {
    const timeout = new Error(`no answer within ${ARCHIVE_MS} ms`);
    const { tips } = await withTimeout(env, readOverview(archive), ARCHIVE_MS, timeout);
    const { history } = await readOwnTimeline(disk, config);
    const end = tips.find((tip) => history === undefined || timelineIdOf(tip.history) === history.id)?.end;
    if (end === undefined) return [];
    return [
      `The archive has this data up to revision ${end.revision}, of ${timeText(end.time)}. If \`command\` reports an earlier ` +
        `revision, or lost or doubtful keys, ${restore}`,
    ];
  } catch (error) {
    return [
      `The archive may have more data, but cannot be read (${messageOf(error)}). If \`command\` reports a loss, ${restore}`,
    ];
  }
}
