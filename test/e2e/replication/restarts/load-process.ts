import { type ChildProcessByStdio, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { buildGoProgram } from "../../../../bench/go-program.ts";
import { root } from "../../../support/cluster.ts";
import { until } from "../../../support/until.ts";
import type { Settings } from "./load.ts";

type Command = readonly [string, ...string[]];

/** The command of the load with each client. `directory` is for what has to be built. */
export const CLIENTS = {
  go: async (directory: string): Promise<Command> => [await buildGoProgram("restarts", directory)],
  library: async (): Promise<Command> => [process.execPath, "--import=tsx", join(import.meta.dirname, "load.ts")],
};

/** Runs the load of load.ts, and sums up its output. */
export class LoadProcess {
  readonly failures: string[] = [];
  puts = 0;
  events = 0;
  #version = 0;
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;

  constructor([program, ...words]: Command, settings: Settings) {
    this.#child = spawn(program, [...words, JSON.stringify(settings)], {
      cwd: root,
      stdio: ["pipe", "pipe", "inherit"],
    });
    createInterface(this.#child.stdout).on("line", (line) => {
      const [kind, number] = line.split(" ");
      if (kind === "failed") this.failures.push(line);
      else if (kind === "event") this.events++;
      else if (kind === "version") this.#version = Number(number);
      else if (kind === "put") this.puts++;
    });
  }

  async morePuts(count: number): Promise<void> {
    const goal = this.puts + count;
    await until("more puts", () => this.puts >= goal);
  }

  /** Ends the requests, and waits for their events. Returns how many puts were applied. */
  async finish(): Promise<number> {
    this.#child.stdin.write("\n");
    await until("the last request", () => this.#version > 0);
    const isWatchOver = () => this.failures.some((line) => line.startsWith("failed watch"));
    await until("the last event", () => this.events >= this.#version || isWatchOver());
    return this.#version;
  }

  kill(): void {
    this.#child.kill("SIGKILL");
  }
}
