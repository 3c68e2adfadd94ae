import { basename } from "node:path";
import { isSea } from "node:sea";
import { isatty } from "node:tty";
import { type Ending, endProcess } from "./platform/process/ending.ts";
import { nameProcess } from "./platform/process/process-name.ts";
import { splitOptions } from "./server/config/peer-options.ts";
import type { ClientDeps, Stores } from "./tools/cli/subcommand.ts";
import { subcommandOf } from "./tools/cli/subcommands.ts";

/** What a shell reports for a process that SIGPIPE has ended. */
const SIGPIPE_EXIT = 141;

async function command(run: (deps: ClientDeps) => Promise<number>): Promise<void> {
  let ending: Ending = 0;
  // bin/quorate then has a listener that does nothing.
  const isIgnored = process.listenerCount("SIGINT") > 0;
  const interruption = (evenIfIgnored = false): AbortSignal => {
    const interrupted = new AbortController();
    for (const signal of ["SIGINT", "SIGTERM"] as const) {
      if (signal === "SIGINT" && isIgnored && !evenIfIgnored) continue;
      process.on(signal, () => {
        ending = signal;
        interrupted.abort(new Error(`interrupted (${signal})`));
      });
    }
    return interrupted.signal;
  };
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    // The reader has seen enough, as in `quorate get --prefix / | head`. Node ignores the signal that would end the process.
    if (error.code === "EPIPE") process.exit(SIGPIPE_EXIT);
    process.stderr.write(`Error: the output cannot be written: ${error.message}\n`);
    process.exit(1);
  });
  const code = await run({
    loadStores,
    openPast: async (request, deps, signal) => {
      const stores = await loadStores();
      return await (await import("./tools/cli/archive/open-past.ts")).openPast(request, { ...deps, ...stores }, signal);
    },
    loadBundled: async (program) => (await import("./tools/console/program.ts")).consoleProgram(program),
    // `performance` takes two milliseconds to load.
    now: () => process.uptime() * 1_000,
    wallTime: () => new Date().toISOString(),
    out: (text) => process.stdout.write(text),
    err: (text) => process.stderr.write(text),
    interruption,
  });
  if (code === 0 || ending === 0) process.exitCode = code;
  else endProcess(ending);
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

/**
 * Node makes every signal end the process again, so only bin/quorate can know that nohup has started it. The executable
 * goes by the other thing that nohup does: it leaves the program without a terminal.
 */
function surviveHangUp(): void {
  if (![0, 1, 2].some(isatty)) process.on("SIGHUP", () => undefined);
}

async function main(words: readonly string[]): Promise<void> {
  nameProcess();
  // etcd ignores this signal. Node would open its debugger, which lets every local user run code in this process.
  process.on("SIGUSR1", () => undefined);
  if (isSea()) surviveHangUp();
  // Loading the code of a member takes longer than most commands.
  const subcommand = await subcommandOf(basename(process.argv[1] ?? ""), words);
  if (subcommand !== undefined) return command(subcommand);
  // These commands have the flags and the code of a member.
  const [first, ...rest] = words;
  if (first === "force-new-cluster" || first === "set-voters") {
    const { flags, options } = splitOptions(first, rest);
    await (await loadMember(flags)).commandPeers(first, flags, options);
  } else if (first === "heal") await (await loadMember(rest)).healOnce(rest);
  else await (await loadMember(words)).serve(words);
}

async function loadMember(flags: readonly string[]) {
  if (isSea()) await (await import("./executable/prepare.ts")).prepareMember(flags);
  return await import("./server/serve.ts");
}

void main(process.argv.slice(2));
