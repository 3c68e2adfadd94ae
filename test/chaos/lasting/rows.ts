/** Runs the rows of the table, each with a new cluster in a private namespace. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { buildGoProgram } from "../../../bench/go-program.ts";
import { PRIVATE } from "../network.ts";
import { NO_OPTIMIZER, root } from "../programs.ts";
import type { Cell } from "./cells.ts";
import { type FaultName, LASTING_FAULTS } from "./faults.ts";

/** A row that takes longer hangs. */
export const ROW_LIMIT_MS = 300_000;
/** The exit code of a row that failed before its fault. On a busy machine, a client can leave its member too early. */
export const NOT_SET_UP = 3;
const SET_UP_ATTEMPTS = 3;

export interface Row {
  readonly name: string;
  readonly fault: FaultName;
  readonly role: "leader" | "follower";
}

export const ROWS: readonly Row[] = (Object.keys(LASTING_FAULTS) as FaultName[]).flatMap((fault) =>
  (["leader", "follower"] as const).map((role) => ({ name: `${fault}.${role}`, fault, role })),
);

export interface RowSettings extends Row {
  readonly directory: string;
  /** Quorate or etcd. */
  readonly program: string;
  readonly helpers: { readonly driven: string; readonly slowdisk: string };
  /** Waits until the clients are served, however long that takes, and reports the cells from then on. */
  readonly isPatient: boolean;
}

export interface RowResult {
  /** In the order of COLUMNS. Empty if the row broke off. */
  readonly cells: readonly Cell[];
  /** Wrong answers, and reasons why the cells prove nothing. */
  readonly problems: readonly string[];
  /** How many members became the leader during the fault. */
  readonly elections: number;
}

export async function buildHelpers(folder: string): Promise<RowSettings["helpers"]> {
  return { driven: await buildGoProgram("driven", folder), slowdisk: await buildGoProgram("slowdisk", folder) };
}

/** Leaves the logs and the history in the directory. */
export async function runRow(settings: RowSettings, interrupted: AbortSignal, attempt = 1): Promise<RowResult> {
  const { directory } = settings;
  mkdirSync(directory, { recursive: true });
  const node = [process.execPath, NO_OPTIMIZER, "--import=tsx", join(import.meta.dirname, "row.ts")];
  const [command, ...words] = [...PRIVATE, ...node, JSON.stringify(settings)];
  const child = spawn(command, words, {
    cwd: root,
    detached: true,
    stdio: ["pipe", "inherit", "inherit"],
    timeout: ROW_LIMIT_MS,
    killSignal: "SIGKILL",
  });
  const stop = (): void => void child.stdin.destroy();
  interrupted.addEventListener("abort", stop);
  const [code, signal] = await once(child, "exit");
  interrupted.removeEventListener("abort", stop);
  rmSync(join(directory, "data"), { recursive: true, force: true, maxRetries: 5 });
  if (code === NOT_SET_UP && attempt < SET_UP_ATTEMPTS && !interrupted.aborted) {
    rmSync(directory, { recursive: true });
    return await runRow(settings, interrupted, attempt + 1);
  }
  if (code !== 0) return { cells: [], problems: [`the row broke off with ${signal ?? `code ${code}`}`], elections: 0 };
  return JSON.parse(readFileSync(join(directory, "result.json"), "utf8"));
}
