/** `quorate archive list`, `verify` and `choose`. */

import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { closing } from "../../../../storage/disk/files.ts";
import { createProgress } from "../../../platform/logging/progress.ts";
import type { Archive } from "../../../server/archive/archive.ts";
import {
  type Catalog,
  choicesText,
  holeText,
  NEWEST,
  type PointInTime,
  pointText,
  readCatalogs,
  timeText,
} from "../../../server/archive/catalog.ts";
import { addRecord, endOfTimeline, readRegister, withId } from "../../../server/archive/lineage.ts";
import type { Point } from "../../../server/archive/objects.ts";
import { replay } from "../../../server/archive/replay.ts";
import { replayedText } from "../../../server/archive/restore.ts";
import { chooseTimeline } from "../../../server/archive/which-timeline-to-restore.ts";
import { configOf, HELP, ownCommand, TEXT } from "../command-line.ts";
import { examplesOf } from "../etcdctl/catalog.ts";
import { messageOf } from "../etcdctl/failure.ts";
import type { SubcommandDeps } from "../subcommand.ts";
import { temporaryStore, withArchive } from "./access.ts";
import { MOMENT_FLAGS } from "./flags.ts";
import { momentOf } from "./moment.ts";

const USAGE = `Usage: quorate archive list URL [--json]
       quorate archive verify URL [flags]
       quorate archive choose URL --history ID

  list shows the histories of an archive, and the moments that can be restored.
  It needs no key.

  verify restores the newest state, or another moment, into the directory for
  temporary files (TMPDIR), and removes it again. It exits with 1 if an object
  that this needs is missing or damaged, even if a restore could do without it.
  Neither command changes the archive.

  choose records which history is the right one after two clusters have written
  to one archive. Restores then take that one. It deletes nothing.

${examplesOf(["archive list", "archive verify", "archive choose"])}

${MOMENT_FLAGS.map(({ name, help }) => `  --${name}\n        ${help}\n`).join("")}`;

function parse(args: string[]) {
  const options = {
    ...Object.fromEntries(MOMENT_FLAGS.map(({ name }) => [name, TEXT])),
    json: { type: "boolean" },
    help: HELP,
  } as const;
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
  if (values.help) return "help";
  const [action, url, ...more] = positionals;
  if (action !== "list" && action !== "verify" && action !== "choose")
    throw new Error("name an action: list, verify or choose");
  if (url === undefined || more.length > 0) throw new Error(`archive ${action} needs one URL`);
  const stray = Object.keys(values).find((name) =>
    action === "choose" ? name !== "history" : (name === "json") !== (action === "list"),
  );
  if (stray !== undefined) throw new Error(`archive ${action} has no flag --${stray}`);
  const flag = (name: string): string => String(Reflect.get(values, name) ?? "");
  if (action === "choose" && flag("history") === "")
    throw new Error("archive choose needs --history: `archive list` shows the choices");
  return { action, url, flag, ...momentOf(flag, Date.now()) };
}

export const archiveCommand = ownCommand(USAGE, parse, async ({ action, url, flag, moment, history }, deps) => {
  const signal = deps.interruption();
  try {
    await withArchive(url, flag, signal, async (archive) => {
      const catalogs = await readCatalogs(archive);
      if (action === "verify")
        return await verify(archive, chooseTimeline(url, catalogs, moment, history), moment, signal, deps);
      if (action === "choose")
        return deps.out(await choose(archive, chooseTimeline(url, catalogs, NEWEST, history), catalogs));
      if (flag("json") !== "") return deps.out(`${JSON.stringify(catalogs.map(jsonOf))}\n`);
      if (catalogs.length === 0) chooseTimeline(url, catalogs, NEWEST);
      deps.out(catalogs.map(textOf).join("\n"));
      if (catalogs.filter(({ lineage }) => lineage.replacedBy === undefined).length > 1) {
        deps.err("warning: it is not clear which history is the newest: `quorate archive choose` decides that\n");
      }
    });
    return 0;
  } catch (error) {
    deps.err(`Error: ${messageOf(error)}\n`);
    return 1;
  }
});

async function verify(
  archive: Archive,
  catalog: Catalog,
  moment: PointInTime,
  signal: AbortSignal,
  deps: SubcommandDeps,
) {
  const progress = createProgress(deps.err, deps.now);
  const route = catalog.routeTo(moment, Date.now());
  await closing(await temporaryStore(deps), async (store) => {
    const replayDeps = { ...deps, archive, progress, signal, config: configOf({}), wallClock: Date.now };
    const replayed = await replay(route, moment, store, replayDeps);
    const { mvcc, leases } = replayed.machine;
    const keys = mvcc.count("\0", "\0", mvcc.currentRevision);
    deps.out(`Verified ${replayedText(catalog, replayed)}. Keys: ${keys}, leases: ${leases.size}.\n`);
  });
}

async function choose(archive: Archive, chosen: Catalog, catalogs: readonly Catalog[]): Promise<string> {
  const replaces = catalogs.filter((catalog) => catalog !== chosen).map(endOfTimeline);
  const register = await withId(archive, await readRegister(archive), { random: randomInt });
  await addRecord(archive, register, { history: chosen.history, event: "chosen", writer: "command", replaces });
  return `Restores now take history ${choicesText([chosen])}. A cluster that still runs with another one undoes this.\n`;
}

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
  return `history ${catalog.history}\n${lines.join("\n")}\n`;
}

function jsonOf(catalog: Catalog) {
  const point = ({ revision, time }: Point) => ({ revision, time: timeText(time) });
  const spans = catalog.spans().map(({ from, to }) => ({ from: point(from), to: point(to) }));
  const { parent, replacedBy } = catalog.lineage;
  return { history: catalog.history, spans, last: point(catalog.last), parent, replacedBy };
}
