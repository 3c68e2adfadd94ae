import { type ChildProcess, fork } from "node:child_process";
import { cp, mkdir, symlink } from "node:fs/promises";
import { join } from "node:path";
import type { Pair } from "../../../src/client/exports.ts";
import { root } from "../../support/cluster.ts";

export const TTL_SECONDS = 3;

export async function installExample(folder: string): Promise<void> {
  await mkdir(join(folder, "node_modules"));
  await symlink(root, join(folder, "node_modules/quorate"));
  for (const file of ["package.json", "service.js"]) await cp(join(root, "examples/service", file), join(folder, file));
  await cp(new URL("driver.mjs", import.meta.url), join(folder, "driver.mjs"));
}

/** A process of the example. */
export class Instance {
  readonly name: string;
  readonly child: ChildProcess;
  readonly lines: string[] = [];
  /** The content of those copies that call themselves current. */
  pairs: Pair<string>[] = [];
  /** The value that its registration must have. */
  address = "up";
  #errors = "";

  constructor(folder: string, name: string, endpoints: readonly string[], secretsFile: string, clockOffsetMs: number) {
    this.name = name;
    const settings = JSON.stringify({ name, endpoints, secretsFile, clockOffsetMs, ttlSeconds: TTL_SECONDS });
    this.child = fork(join(folder, "driver.mjs"), [settings], {
      execArgv: [],
      serialization: "advanced",
      silent: true,
    });
    this.child.stderr?.on("data", (text) => (this.#errors += text));
    this.child.on("message", (message: { line: string } | { pairs: Pair<string>[] }) => {
      if ("line" in message) this.lines.push(message.line);
      else this.pairs = message.pairs;
    });
  }

  /** The scheduled times for which this instance has run the job. */
  get ticks(): string[] {
    return this.lines.flatMap((line) => line.match(/(?<=^report of )\S+Z/) ?? []);
  }

  assertRunning(): void {
    const end = this.child.exitCode ?? this.child.signalCode;
    if (end !== null) throw new Error(`instance ${this.name} has ended with ${end}:\n${this.#errors}`);
  }
}
