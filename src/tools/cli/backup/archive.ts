/** `quorate archive list`, `verify` and `choose`. */

import { randomInt } from "node:crypto";
import { closing } from "../../../../storage/disk/files.ts";
import { createProgress } from "../../../platform/logging/progress.ts";
import {
  type Catalog,
  choicesText,
  holeText,
  NEWEST,
  pointText,
  readCatalogs,
  timeText,
} from "../../../server/archive/catalog.ts";
import { addRecord, endOfTimeline, readRegister, withId } from "../../../server/archive/lineage.ts";
import type { Point } from "../../../server/archive/objects.ts";
import { replay } from "../../../server/archive/replay.ts";
import { chooseTimeline } from "../../../server/archive/which-timeline-to-restore.ts";
import { replayedText } from "../../../server/recovery/restore/restore-archive.ts";
import type { RunWithStores } from "../command.ts";
import { configOf } from "../data/member-config.ts";
import { checkedUsage, onlyArgument, UsageError } from "../failure.ts";
import { wantsJson } from "../shared-flags.ts";
import { temporaryStore, withArchive } from "./archive-access.ts";
import { identityFlag } from "./archive-flags.ts";
import { pointInTimeOf } from "./point-in-time.ts";

export const list: RunWithStores = async ({ args, flags, deps }) => {
  const [url, isJson] = [urlIn(args), wantsJson(flags)];
  const catalogs = await withArchive(url, "", deps.interruption(), (archive) => readCatalogs(archive));
  if (isJson) {
    deps.out(`${JSON.stringify(catalogs.map(jsonOf))}\n`);
    return 0;
  }
  if (catalogs.length === 0) chooseTimeline(url, catalogs, NEWEST);
  deps.out(catalogs.map(textOf).join("\n"));
  if (catalogs.filter(({ lineage }) => lineage.replacedBy === undefined).length > 1) {
    deps.err("warning: it is not clear which timeline is the newest: `quorate archive choose` decides that\n");
  }
  return 0;
};

export const verify: RunWithStores = async ({ args, flags, deps }) => {
  const url = urlIn(args);
  const { pointInTime, timeline } = checkedUsage(() => pointInTimeOf((name) => flags.text(name), Date.now()));
  const signal = deps.interruption();
  await withArchive(url, flags.text(identityFlag.name), signal, async (archive) => {
    const catalog = chooseTimeline(url, await readCatalogs(archive), pointInTime, timeline);
    const progress = createProgress(deps.err, deps.now);
    const route = catalog.routeTo(pointInTime, Date.now());
    await closing(await temporaryStore(deps), async (store) => {
      const replayDeps = { ...deps, archive, progress, signal, config: configOf({}), wallClock: Date.now };
      const replayed = await replay(route, pointInTime, store, replayDeps);
      const { mvcc, leases } = replayed.machine;
      const keys = mvcc.count("\0", "\0", mvcc.currentRevision);
      deps.out(`Verified ${replayedText(catalog, replayed)}. Keys: ${keys}, leases: ${leases.size}.\n`);
    });
  });
  return 0;
};

export const choose: RunWithStores = async ({ args, flags, deps }) => {
  const [url, timeline] = [urlIn(args), flags.text("timeline")];
  if (timeline === "") throw new UsageError("archive choose needs --timeline: `archive list` shows the choices");
  await withArchive(url, "", deps.interruption(), async (archive) => {
    const catalogs = await readCatalogs(archive);
    const chosen = chooseTimeline(url, catalogs, NEWEST, timeline);
    const replaces = catalogs.filter((catalog) => catalog !== chosen).map(endOfTimeline);
    const register = await withId(archive, await readRegister(archive), { random: randomInt });
    await addRecord(archive, register, { history: chosen.history, event: "chosen", writer: "command", replaces });
    deps.out(
      `Restores now take timeline ${choicesText([chosen])}. A cluster that still runs with another one undoes this.\n`,
    );
  });
  return 0;
};

const urlIn = (args: readonly string[]): string => checkedUsage(() => onlyArgument(args, "name one URL of an archive"));

function textOf(catalog: Catalog): string {
  const spans = catalog.spans();
  const lines = spans.flatMap(({ from, to }, at) => [
    `  from ${pointText(from)} to ${pointText(to)}`,
    ...(to.index < catalog.last.index ? [`  then a gap: ${holeText(to, spans[at + 1]?.from)}`] : []),
  ]);
  const { parent, replacedBy } = catalog.lineage;
  if (lines.length === 0) lines.push("  no base, so nothing can be restored");
  if (parent) lines.push(`  descends from ${parent.history}${parent.index > 0 ? ` after entry ${parent.index}` : ""}`);
  if (replacedBy) lines.push(`  replaced by ${replacedBy}`);
  return `timeline ${catalog.history}\n${lines.join("\n")}\n`;
}

function jsonOf(catalog: Catalog) {
  const point = ({ revision, time }: Point) => ({ revision, time: timeText(time) });
  const spans = catalog.spans().map(({ from, to }) => ({ from: point(from), to: point(to) }));
  const { parent, replacedBy } = catalog.lineage;
  return { history: catalog.history, spans, last: point(catalog.last), parent, replacedBy };
}
