import { type ChildProcess, execFile, spawn, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { until } from "./until.ts";

/** Whether the original etcdctl is on PATH. */
export const hasEtcdctl = spawnSync("etcdctl", ["version"], { stdio: "ignore" }).status === 0;

const named = process.env["ETCD_BIN"] || "etcd";

/** The version of the etcd for comparisons, which is ETCD_BIN or the one on PATH. */
export const etcdVersion = /etcd Version: (\S+)/.exec(
  spawnSync(named, ["--version"], { encoding: "utf8" }).stdout ?? "",
)?.[1];

/** Its path. A test that starts it fails if there is none. */
export const etcdBinary = pathOf(named);

/** An etcd 3.6, for what 3.5 lacks: Quorate's dialect of JSON, EdDSA, and discovery by a registry. */
export const newerEtcdBinary = process.env["NEWER_ETCD_BIN"] || "no NEWER_ETCD_BIN: use npm test -- FILE";

/** An etcd 3.7. Its etcdctl and etcdutl are in the same folder. */
export const newestEtcdBinary = process.env["NEWEST_ETCD_BIN"] || "no NEWEST_ETCD_BIN: use npm test -- FILE";

export function pathOf(program: string): string {
  if (program.includes("/")) return program;
  const places = (process.env["PATH"] ?? "").split(delimiter).map((place) => join(place, program));
  return places.find((place) => existsSync(place)) ?? program;
}

export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a command until it ends. Does not reject if its exit code is not zero. */
export function run(
  command: string,
  args: readonly string[],
  options: { timeoutMs?: number; env?: NodeJS.ProcessEnv; cwd?: string } = {},
) {
  return new Promise<CommandResult>((resolve, reject) => {
    execFile(
      command,
      [...args],
      {
        timeout: options.timeoutMs ?? 90_000,
        env: { ...process.env, ...options.env },
        maxBuffer: 64 << 20,
        ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
      },
      (error, stdout, stderr) => {
        if (error?.signal) {
          const how = error.killed ? "did not end in time" : `was ended by ${error.signal}`;
          reject(new Error(`a command ${how}: ...${args.join(" ").slice(-150)}\n${stdout}${stderr}`, { cause: error }));
        } else if (error !== null && typeof error.code !== "number") reject(error);
        else resolve({ code: error === null ? 0 : Number(error.code), stdout, stderr });
      },
    );
  });
}

/** Its own limits, 2 and 5 s, are too short on a machine that runs other tests as well. */
export const patient = ["--dial-timeout=60s", "--command-timeout=60s"] as const;

/** Runs etcdctl with these endpoints and returns stdout. Fails the test if the exit code is not zero. */
export async function etcdctl(endpoints: readonly string[], ...args: string[]): Promise<string> {
  const result = await tryEtcdctl(endpoints, ...args);
  if (result.code !== 0)
    throw new Error(`etcdctl ${args.join(" ")}: exit ${result.code}\n${result.stdout}${result.stderr}`);
  return result.stdout;
}

export function tryEtcdctl(endpoints: readonly string[], ...args: string[]): Promise<CommandResult> {
  return run("etcdctl", [`--endpoints=${endpoints.join(",")}`, ...patient, ...args], { env: { ETCDCTL_API: "3" } });
}

/** A command that does not end by itself (watch, lease keep-alive). Tests can wait for its output. */
export class CommandSession {
  readonly #program: string;
  readonly #child: ChildProcess;
  #output = "";
  readonly ended: Promise<number>;

  constructor(program: string, endpoints: readonly string[], args: readonly string[]) {
    this.#program = program;
    this.#child = spawn(program, [`--endpoints=${endpoints.join(",")}`, ...patient, ...args], {
      stdio: ["pipe", "pipe", "pipe"],
      env: { ...process.env, ETCDCTL_API: "3" },
    });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.setEncoding("utf8").on("data", (text: string) => (this.#output += text));
    }
    this.ended = new Promise((resolve) => this.#child.on("exit", (code) => resolve(code ?? -1)));
  }

  get output(): string {
    return this.#output;
  }

  /** Resolves when the output contains the text or matches. */
  async until(expected: string | RegExp, timeoutMs = 20_000): Promise<string> {
    const found = (): boolean =>
      typeof expected === "string" ? this.#output.includes(expected) : expected.test(this.#output);
    await until(`${this.#program} prints ${expected}`, found, timeoutMs).catch((error) => {
      throw new Error(`${error.message}; it printed:\n${this.#output}`);
    });
    return this.#output;
  }

  type(text: string): void {
    this.#child.stdin?.write(text);
  }

  async stop(): Promise<void> {
    this.#child.kill("SIGTERM");
    await this.ended;
  }
}

export class EtcdctlSession extends CommandSession {
  constructor(endpoints: readonly string[], ...args: string[]) {
    super("etcdctl", endpoints, args);
  }
}
