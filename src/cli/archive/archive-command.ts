/** `quorate archive list` and `quorate archive verify`. */
import { parseArgs } from "node:util";
import { closing } from "../../../storage/disk/files.ts";
import type { Archive } from "../../archive/archive.ts";
import {
  type Catalog,
  chooseHistory,
  holeText,
  type Moment,
  NEWEST,
  pointText,
  readCatalogs,
  timeText,
} from "../../archive/catalog.ts";
import type { Point } from "../../archive/objects.ts";
import { replay } from "../../archive/replay.ts";
import { replayedText } from "../../archive/restore.ts";
import { createProgress } from "../../platform/logging/progress.ts";
import { configOf, HELP, ownCommand, TEXT } from "../command-line.ts";
import { messageOf } from "../etcdctl/failure.ts";
import type { SubcommandDeps } from "../subcommand.ts";
import { temporaryStore, withArchive } from "./access.ts";
import { MOMENT_FLAGS } from "./flags.ts";
import { momentOf } from "./moment.ts";

const USAGE = `Usage: quorate archive list URL [--json]
       quorate archive verify URL [flags]

  list shows the histories of an archive, and the moments that can be restored.
  It reads only the names of the objects, and needs no key.

  verify restores the newest state, or another moment, into the directory for
  temporary files (TMPDIR), and removes it again. It exits with 1 if an object
  that this needs is missing or damaged, even if a restore could do without it.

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
  if (action !== "list" && action !== "verify") throw new Error("name an action: list or verify");
  if (url === undefined || more.length > 0) throw new Error(`archive ${action} needs one URL`);
  const stray = Object.keys(values).find((name) => (name === "json") !== (action === "list"));
  if (stray !== undefined) throw new Error(`archive ${action} has no flag --${stray}`);
  const flag = (name: string): string => String(Reflect.get(values, name) ?? "");
  return { action, url, flag, ...momentOf(flag, Date.now()) };
}

export const archiveCommand = ownCommand(USAGE, parse, async ({ action, url, flag, moment, history }, deps) => {
  const signal = deps.interruption();
  try {
    await withArchive(url, flag, signal, async (archive) => {
      const catalogs = await readCatalogs(archive);
      if (action === "verify")
        return await verify(archive, chooseHistory(url, catalogs, moment, history), moment, signal, deps);
      if (flag("json") !== "") return deps.out(`${JSON.stringify(catalogs.map(jsonOf))}\n`);
      if (catalogs.length === 0) chooseHistory(url, catalogs, NEWEST);
      deps.out(catalogs.map(textOf).join("\n"));
    });
    return 0;
  } catch (error) {
    deps.err(`Error: ${messageOf(error)}\n`);
    return 1;
  }
});

async function verify(archive: Archive, catalog: Catalog, moment: Moment, signal: AbortSignal, deps: SubcommandDeps) {
  const progress = createProgress(deps.err, deps.now);
  const route = catalog.routeTo(moment);
  await closing(await temporaryStore(deps), async (store) => {
    const replayDeps = { ...deps, archive, progress, signal, config: configOf({}), wallClock: Date.now };
    const replayed = await replay(route, moment, store, replayDeps);
    const { mvcc, leases } = replayed.machine;
    const keys = mvcc.count("\0", "\0", mvcc.currentRevision);
    deps.out(`Verified ${replayedText(catalog, replayed)}. Keys: ${keys}, leases: ${leases.size}.\n`);
  });
}

function textOf(catalog: Catalog): string {
  const spans = catalog.spans();
  const lines = spans.flatMap(({ from, to }, at) => [
    `  from ${pointText(from)} to ${pointText(to)}`,
    ...(to.index < catalog.last.index ? [`  then a gap: ${holeText(to, spans[at + 1]?.from)}`] : []),
  ]);
  return `history ${catalog.history}\n${lines.join("\n") || "  no base, so nothing can be restored"}\n`;
}

function jsonOf(catalog: Catalog) {
  const point = ({ revision, time }: Point) => ({ revision, time: timeText(time) });
  const spans = catalog.spans().map(({ from, to }) => ({ from: point(from), to: point(to) }));
  return { history: catalog.history, spans, last: point(catalog.last) };
}
