/** Runs one situation on one store, with a new cluster in a private namespace. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { build, type Plugin } from "esbuild";
import { buildGoProgram } from "../../../bench/go-program.ts";
import { PRIVATE } from "../network.ts";
import { NO_OPTIMIZER, root } from "../programs.ts";
import type { ClientKind } from "./clients/client.ts";
import { type ClientPrograms, prepareClients } from "./clients/programs.ts";
import type { HarmsBySubject } from "./harms.ts";
import type { Situation } from "./situation.ts";

/** A run that takes longer hangs. */
const RUN_LIMIT_MS = 240_000;

export interface Helpers {
  readonly runner: string;
  readonly slowdisk: string;
  readonly clients: ClientPrograms;
}

export interface RunSettings {
  readonly situation: Situation;
  readonly kinds: readonly ClientKind[];
  readonly directory: string;
  /** Quorate or etcd. */
  readonly program: string;
  readonly helpers: Helpers;
}

export type RunResult =
  /** `problems` has the wrong answers and the crashes. */
  | { readonly kind: "measured"; readonly harms: HarmsBySubject; readonly problems: readonly string[] }
  /** An invalid run says nothing about the store. A broken run has not reached its end, which can be the store's fault. */
  | { readonly kind: "invalid" | "broken"; readonly reason: string };

/** In the bundle, each file still finds the files beside its source. */
const SOURCE_FOLDERS: Plugin = {
  name: "source folders",
  setup(bundler) {
    bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => ({
      contents: readFileSync(path, "utf8").replaceAll("import.meta.dirname", JSON.stringify(dirname(path))),
      loader: "ts",
    }));
  },
};

/** The runner is bundled once, which saves CPU time in each run. The files are removed when this process exits. */
export async function buildHelpers(kinds: readonly ClientKind[]): Promise<Helpers> {
  // The bundle is inside the project, so that it finds the packages.
  mkdirSync(join(root, ".tools/chaos"), { recursive: true });
  const folder = mkdtempSync(join(root, ".tools/chaos/situations-"));
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  const runner = join(folder, "run.mjs");
  await build({
    entryPoints: [join(import.meta.dirname, "run.ts")],
    outfile: runner,
    bundle: true,
    packages: "external",
    platform: "node",
    format: "esm",
    logLevel: "error",
    plugins: [SOURCE_FOLDERS],
  });
  return { runner, slowdisk: await buildGoProgram("slowdisk", folder), clients: await prepareClients(kinds) };
}

const questionOf = ({ situation, kinds }: RunSettings): string => JSON.stringify({ situation, kinds });

/** Returns the result in the directory, if it was measured for the same situation and the same kinds of client. */
export function savedResult(directory: string, settings: RunSettings): RunResult | undefined {
  const [question, file] = [join(directory, "situation.json"), join(directory, "result.json")];
  if (!existsSync(file) || readFileSync(question, "utf8") !== questionOf(settings)) return undefined;
  const result: RunResult = JSON.parse(readFileSync(file, "utf8"));
  return result.kind === "measured" ? result : undefined;
}

/** Replaces the directory, and leaves the logs and the history in it. */
export async function run(settings: RunSettings, interrupted: AbortSignal): Promise<RunResult> {
  const { directory, helpers } = settings;
  interrupted.throwIfAborted();
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, "situation.json"), questionOf(settings));
  const [command, ...words] = [...PRIVATE, "node", NO_OPTIMIZER, helpers.runner, JSON.stringify(settings)];
  const log = openSync(join(directory, "output.log"), "w");
  const child = spawn(command, words, {
    cwd: root,
    detached: true,
    stdio: ["pipe", log, log],
    timeout: RUN_LIMIT_MS,
    killSignal: "SIGKILL",
  });
  closeSync(log);
  const stop = (): void => void child.stdin?.destroy();
  interrupted.addEventListener("abort", stop);
  const [code, signal] = await once(child, "exit");
  interrupted.removeEventListener("abort", stop);
  rmSync(join(directory, "data"), { recursive: true, force: true, maxRetries: 5 });
  interrupted.throwIfAborted();
  if (code !== 0) return { kind: "broken", reason: `the run ended with ${signal ?? `code ${code}`}: see output.log` };
  return JSON.parse(readFileSync(join(directory, "result.json"), "utf8"));
}
