/**
 * Does for the single executable what npm and bin/start.sh do for a clone. The process may replace itself, so this code loads only
 * what it needs for that decision.
 */
import { readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { type Engine, sizeFlags, thisEngine } from "../platform/process/engine-flags.ts";
import { memberEngine } from "../server/config/member-engine.ts";
import { replaceProcess } from "./replace-process.ts";

/** For a command that opens the data of a member. It may write to its data directory, and often next to its files. */
export async function prepareCommand(words: readonly string[]): Promise<void> {
  const values = words.map((word) => word.replace(/^--?[\w-]+=/, ""));
  const named = values.filter(
    (_, index) => /^--?data-dir=/.test(words[index] ?? "") || /^--?data-dir$/.test(words[index - 1] ?? ""),
  );
  const directories = [...named, ".", ...values.filter((value) => value.startsWith("/")).map(dirname)];
  await prepare(thisEngine(process.env.NODE_OPTIONS ?? ""), async () => directories);
}

export async function prepareMember(words: readonly string[]): Promise<void> {
  // bin/start.sh has the reasons. Commands do not get these variables, because the console would pass them to a browser.
  process.env.MALLOC_ARENA_MAX ||= "1";
  process.env.MIMALLOC_ALLOW_THP ||= "0";
  await prepare(await memberEngine(process.env.NODE_OPTIONS ?? "", words), () => dataDirectoryOf(words));
}

/**
 * The command line of an executable is the program's, and V8 reads the sizes of its heap only when it starts. So the process
 * replaces itself once, with the sizes in NODE_OPTIONS.
 */
async function prepare(engine: Engine, ownDirectories: () => Promise<readonly string[]>): Promise<void> {
  // bin/start.sh has the reason.
  process.env.UV_THREADPOOL_SIZE ||= "16";
  const missing = sizeFlags(engine).filter((flag) => !engine.options.split(" ").includes(flag));
  if (missing.length > 0) {
    // As in bin/quorate, Node need not see this variable. `setUpProcess` gives it back.
    const { NODE_EXTRA_CA_CERTS: extra, ...variables } = process.env;
    const NODE_OPTIONS = [engine.options, ...missing].join(" ").trim();
    await replaceProcess({ ...variables, ...(extra && { QUORATE_EXTRA_CA_CERTS: extra }), NODE_OPTIONS }, () =>
      loadOrExit(ownDirectories, "@koromix/koffi"),
    );
  }
  await loadOrExit(ownDirectories);
}

/** Prints the help or the error and exits if the flags ask for help or are wrong. That needs no native module. */
async function dataDirectoryOf(words: readonly string[]): Promise<string[]> {
  const { configOf } = await import("../server/config/command-line.ts");
  // A pipe can be read only once, and that is for the member.
  const config = configOf(words, (path) => (statSync(path).isFIFO() ? Buffer.from("{}") : readFileSync(path)));
  return config === undefined ? process.exit() : [config.dataDir];
}

async function loadOrExit(ownDirectories: () => Promise<readonly string[]>, prefix?: string): Promise<void> {
  const { loadNativeModules, UnpackError } = await import("./native-files.ts");
  try {
    await loadNativeModules(ownDirectories, prefix);
  } catch (error) {
    if (!(error instanceof UnpackError)) throw error;
    process.stderr.write(`${error.message}\n`);
    process.exit(1);
  }
}
