import { basename } from "node:path";
import { isSea } from "node:sea";
import { setUpProcess } from "./platform/process/own-process.ts";
import type { ClientDeps } from "./tools/cli/command.ts";
import type { Stores, Terminal } from "./tools/cli/deps.ts";
import { subcommandOf } from "./tools/cli/program.ts";
import { runInProcess } from "./tools/cli/terminal/process.ts";

async function main(words: readonly string[]): Promise<void> {
  setUpProcess();
  const subcommand = subcommandOf(basename(process.argv[1] ?? ""), words);
  if (subcommand !== undefined) return await runInProcess((terminal) => subcommand(withLoaders(terminal)));
  await prepareMember(words);
  await (await import("./server/serve.ts")).serve(words);
}

/** Loading the code of a member, of its stores or of the console takes longer than most commands. */
const withLoaders = (terminal: Terminal): ClientDeps => ({
  ...terminal,
  loadHeal: async (flags) => {
    await prepareMember(flags);
    return (await import("./tools/cli/repair/heal/heal-process.ts")).healOnce;
  },
  loadStores,
  loadBundled: async (name) => (await import("./tools/console/program.ts")).loadBundled(name),
  openPast: async (request, deps, signal) => {
    const stores = await loadStores();
    return await (await import("./tools/cli/backup/recover/open-past.ts")).openPast(
      request,
      { ...deps, ...stores },
      signal,
    );
  },
});

async function prepareMember(flags: readonly string[]): Promise<void> {
  if (isSea()) await (await import("./executable/prepare.ts")).prepareMember(flags);
}

async function loadStores(): Promise<Stores> {
  if (isSea()) await (await import("./executable/prepare.ts")).prepareCommand(process.argv.slice(2));
  const [{ nodeDisk: disk, readOnlyNodeDisk: readOnlyDisk }, { openLevelBackend }] = await Promise.all([
    import("../storage/disk/node-disk.ts"),
    import("../storage/store/level-backend.ts"),
  ]);
  (await import("./platform/memory/dead-buffers.ts")).freeDeadBuffers();
  (await import("./platform/process/tune-engine.ts")).tuneEngine();
  return { disk, readOnlyDisk, openBackend: (path) => openLevelBackend(path) };
}

void main(process.argv.slice(2));
