import { readFileSync, statSync } from "node:fs";
import { type Engine, thisEngine } from "../../platform/process/engine-flags.ts";
import { decodeText } from "../../platform/text-encoding.ts";
import { ConfigError } from "./flag-values.ts";
import { memoryBytesOf } from "./memory.ts";
import { configFileOf, readCommandLine } from "./sources.ts";

/** The engine for a member with these flags. V8 needs --memory-limit before the member reads its configuration. */
export async function memberEngine(options: string, words: readonly string[]): Promise<Engine> {
  const engine = thisEngine(options);
  try {
    const bytes = memoryBytesOf((await limitIn(words)) ?? "", engine.memoryBytes ?? Number.POSITIVE_INFINITY, []);
    return Number.isFinite(bytes) ? { ...engine, memoryBytes: bytes } : engine;
  } catch (error) {
    // The words are those of a subcommand, or the member reports the same error.
    if (error instanceof ConfigError) return engine;
    throw error;
  }
}

async function limitIn(words: readonly string[]): Promise<string | undefined> {
  const commandLine = readCommandLine(words);
  const path = configFileOf(commandLine, process.env);
  if (path === "") return commandLine.get("memory-limit")?.value ?? process.env["ETCD_MEMORY_LIMIT"];
  const { readConfigFile } = await import("./config-file.ts");
  // A pipe can be read only once, and that is for the member.
  const read = (): string => (statSync(path).isFile() ? decodeText(readFileSync(path)) : "{}");
  return readConfigFile(path, read, { warnings: [], ignored: [] }).get("memory-limit")?.value;
}
