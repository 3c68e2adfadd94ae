/** Does for the single executable what npm and bin/start.sh do for a clone. */
import { readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { type Engine, sizeFlags, thisEngine } from "../platform/process/engine-flags.ts";
import { loadNativeModules, UnpackError } from "./native-files.ts";
import { replaceProcess } from "./replace-process.ts";

/** For a command that opens the data of a member. It may write to its data directory, and often next to its files. */
export async function prepareCommand(words: readonly string[]): Promise<void> {
  const values = words.map((word) => word.replace(/^--?[\w-]+=/, ""));
  const named = values.filter(
    (_, index) => /^--?data-dir=/.test(words[index] ?? "") || /^--?data-dir$/.test(words[index - 1] ?? ""),
  );
  await loadOrExit(async () => [...named, ".", ...values.filter((value) => value.startsWith("/")).map(dirname)]);
  setUpEngine(thisEngine(process.env.NODE_OPTIONS ?? ""));
}

export async function prepareMember(words: readonly string[]): Promise<void> {
  await loadOrExit(() => dataDirectoryOf(words));
  const { memberEngine } = await import("../server/config/member-engine.ts");
  setUpEngine(await memberEngine(process.env.NODE_OPTIONS ?? "", words));
}

/**
 * The command line of an executable is the program's, and V8 reads the sizes of its heap only when it starts. So the process
 * replaces itself once, with the sizes in NODE_OPTIONS.
 */
function setUpEngine(engine: Engine): void {
  // bin/start.sh has the reason.
  process.env.UV_THREADPOOL_SIZE ||= "16";
  const missing = sizeFlags(engine).filter((flag) => !engine.options.split(" ").includes(flag));
  if (missing.length > 0)
    replaceProcess({ ...process.env, NODE_OPTIONS: [engine.options, ...missing].join(" ").trim() });
}

/** Prints the help or the error and exits if the flags ask for help or are wrong. That needs no native module. */
async function dataDirectoryOf(words: readonly string[]): Promise<string[]> {
  const { configOf } = await import("../server/config/command-line.ts");
  // A pipe can be read only once, and that is for the member.
  const config = configOf(words, (path) => (statSync(path).isFIFO() ? Buffer.from("{}") : readFileSync(path)));
  return config === undefined ? process.exit() : [config.dataDir];
}

async function loadOrExit(ownDirectories: () => Promise<readonly string[]>): Promise<void> {
  try {
    await loadNativeModules(ownDirectories);
  } catch (error) {
    if (!(error instanceof UnpackError)) throw error;
    process.stderr.write(`${error.message}\n`);
    process.exit(1);
  }
}
