import type { ClientDeps } from "../../../src/tools/cli/command.ts";
import type { SubcommandDeps } from "../../../src/tools/cli/deps.ts";
import { subcommandOf } from "../../../src/tools/cli/program.ts";
import { nodeDisk, readOnlyNodeDisk } from "../../../storage/disk/node-disk.ts";
import { openLevelBackend } from "../../../storage/store/level-backend.ts";

export interface Typed {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export type Changed = Partial<Omit<SubcommandDeps, "readOnlyDisk"> & Pick<ClientDeps, "loadHeal">>;

/** The result of a subcommand that prints only this error. */
export const failed = (message: string, code = 1): Typed => ({ code, out: "", err: `Error: ${message}\n` });

/** The result of a command that refuses its command line. */
export const misused = (name: string, message: string, code = 1): Typed =>
  failed(`${message}\nRun 'quorate ${name} --help' for usage.`, code);

/** Runs a subcommand in this process, and returns what it printed. */
export async function typed(words: readonly string[], changed: Changed = {}, program = "quorate"): Promise<Typed> {
  const run = subcommandOf(program, words);
  if (run === undefined) throw new Error(`no subcommand in ${words.join(" ")}`);
  const { disk = nodeDisk, openBackend = (path) => openLevelBackend(path), ...terminal } = changed;
  let out = "";
  let err = "";
  const code = await run({
    loadBundled: async (name) => (await import("../../../src/tools/console/program.ts")).loadBundled(name),
    loadHeal: () => Promise.reject(new Error("the code of a member needs a process of its own")),
    loadStores: async () => ({ disk, readOnlyDisk: readOnlyNodeDisk, openBackend }),
    openPast: async (request, deps, signal) =>
      (await import("../../../src/tools/cli/backup/recover/open-past.ts")).openPast(
        request,
        { ...deps, ...(await deps.loadStores()) },
        signal,
      ),
    // No time passes, so there are no progress messages.
    now: () => 0,
    wallTime: () => "2026-11-26T12:00:00.000Z",
    interruption: () => new AbortController().signal,
    out: (text) => {
      out += text;
    },
    err: (text) => {
      err += text;
    },
    ...terminal,
  });
  return { code, out, err };
}
