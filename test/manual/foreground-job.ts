/** Runs `npm start`, and other commands of the manual that continue until Ctrl-C. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { isFree } from "../../src/embed/free-ports.ts";

/** The last line that `npm start` prints about its start. */
export const READY = "Ctrl-C stops the cluster and keeps its data.\n";
/** For each step that it announces. Installing and building take minutes beside other tests. */
const STEP_MS = 240_000;

/**
 * Returns a first client port for which all ports of the test are free: the client ports, those 20000 and 30000 above
 * them, and the peer ports. Neither test/support/ports.ts nor the kernel (from 32768 on) gives these ports to others.
 */
export async function freeBasePort(): Promise<number> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const port = 2_001 + Math.floor(Math.random() * 760);
    const wanted = [0, 1, 20_000, 20_001, 30_000, 30_001].map((step) => port + step);
    const free = await Promise.all(wanted.map((each) => isFree(each)));
    if (free.every(Boolean)) return port;
  }
  throw new Error("no free ports");
}

export class ForegroundJob {
  readonly #child: ChildProcess;
  output = "";
  #printedAt = 0;
  readonly exit: Promise<number | null>;

  /** The last line of the script gets the arguments, and replaces the shell. */
  constructor(cwd: string, script: string, args: readonly string[]) {
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("npm_")));
    // A process group, like the foreground job of a terminal: Ctrl-C reaches all its processes.
    this.#child = spawn("bash", ["-c", script.replace(/.+$/, 'exec $& "$@"'), "bash", ...args], {
      cwd,
      env,
      stdio: ["ignore", "pipe", "pipe"],
      detached: true,
    });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.setEncoding("utf8").on("data", (text: string) => {
        this.output += text;
        this.#printedAt = Date.now();
      });
    }
    this.exit = new Promise((resolve) => this.#child.on("exit", resolve));
  }

  async until(text: string | RegExp): Promise<void> {
    const since = Date.now();
    const found = (): boolean => (typeof text === "string" ? this.output.includes(text) : text.test(this.output));
    while (!found()) {
      if (this.#child.exitCode !== null) throw new Error(`the job ended before it printed ${text}:\n${this.output}`);
      if (Date.now() > Math.max(since, this.#printedAt) + STEP_MS)
        throw new Error(`the job never printed ${text}:\n${this.output}`);
      await sleep(50);
    }
  }

  /** npm itself ends by the signal, as in a shell. The output before that counts. */
  ctrlC(): Promise<void> {
    return this.signal("SIGINT", "group");
  }

  /** Sends a signal to npm, to its process group as when a terminal closes, or to the program that npm runs. */
  async signal(signal: NodeJS.Signals, to: "npm" | "group" | "program"): Promise<void> {
    const npm = this.#child.pid as number;
    const pids = { npm: () => npm, group: () => -npm, program: () => Number(execFileSync("pgrep", ["-P", `${npm}`])) };
    process.kill(pids[to](), signal);
    await this.exit;
  }

  async end(): Promise<void> {
    if (this.#child.exitCode === null && this.#child.signalCode === null) await this.ctrlC();
  }
}
