import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "vitest";
import { Cluster, freePlaces, MemberProcess, type Place, quorate } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";
import { relocate, withDefaultAddresses } from "./addresses.ts";
import { commandsOf, runRecorded } from "./blocks.ts";

/** What the manual writes before 2379 and 2380 in the ports of its first three members. */
const PORT_PREFIXES = ["", "2", "3"];

/** The shell of a reader of the manual, in a scratch directory. All texts use the manual's addresses and paths. */
export class Terminal {
  readonly #directory = mkdtempSync(join(tmpdir(), "quorate-manual-"));
  /** All members that were started here. */
  readonly cluster = new Cluster([], this.#directory);
  readonly #places: readonly Place[];
  /** Each command has its own shell, which repeats these lines. */
  readonly #exports = ["export ETCDCTL_ENDPOINTS=127.0.0.1:2379"];

  private constructor(places: readonly Place[]) {
    this.#places = places;
    for (const folder of ["bin", "etc"]) mkdirSync(this.path(folder));
    symlinkSync(quorate, this.path("bin/quorate"));
  }

  static async open(places?: readonly Place[]): Promise<Terminal> {
    return new Terminal(places ?? (await freePlaces(4)));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster.destroy();
  }

  path(name: string): string {
    return join(this.#directory, name);
  }

  read(name: string): string {
    return readFileSync(this.path(name), "utf8");
  }

  write(name: string, text: string): void {
    writeFileSync(this.path(name), relocate(text, this.#places, this.#directory));
  }

  /** Runs commands, and returns their output. Rejects at the first one that fails. */
  type(text: string): Promise<string> {
    return runRecorded(text, async () => {
      let output = "";
      for (const command of commandsOf(text)) {
        const { code, stdout, stderr } = await run("env", this.#shell(command));
        if (code !== 0) throw new Error(`${command}: exit code ${code}\n${stdout}${stderr}`);
        if (command.startsWith("export ")) this.#exports.push(command);
        output += stdout + stderr;
      }
      return output;
    });
  }

  /** Runs commands in a pseudo-terminal, and answers each prompt for a password. */
  typeWithPassword(text: string, password: string): Promise<void> {
    return runRecorded(text, async () => {
      const script = ["script", "--quiet", "--return", "/dev/null", "--command"];
      for (const command of commandsOf(text)) {
        const child = spawn("env", this.#shell(command, script), { timeout: 90_000 });
        let output = "";
        child.stdout.on("data", (chunk) => {
          output += chunk;
          if (/password.*: $/i.test(output)) child.stdin.write(`${password}\n`);
        });
        const [code] = await once(child, "close");
        expect(code, `${command}\n${output}`).toBe(0);
      }
    });
  }

  /** Runs the command of a member, and resolves when it serves clients. `position`: among the manual's members. */
  serve(text: string, position = 0): Promise<MemberProcess> {
    return runRecorded(text, async () => {
      const commands = commandsOf(text);
      expect(commands).toHaveLength(1);
      const { name, client, peer } = this.#places[position] as Place;
      const member = new MemberProcess(name, "", client, peer, this.#shell(`exec env ${commands[0]}`), "env");
      this.cluster.include(member);
      member.start();
      await member.ready();
      return member;
    });
  }

  /** Starts the members NAME1 to NAME3 with the addresses and directories of `npm start`. */
  serveThree(name: string, flags = ""): Promise<MemberProcess[]> {
    return Promise.all([0, 1, 2].map((i) => this.serve(`bin/quorate ${flagsOf(name, i)} ${flags}`, i)));
  }

  /** Runs a command that makes the directory of new1, repeats it for new2 and new3, and starts that cluster. */
  async serveRestored(text: string): Promise<MemberProcess[]> {
    for (const [i, prefix] of PORT_PREFIXES.entries())
      await this.type(text.replaceAll("new1 ", `new${i + 1} `).replace(/2380$/, `${prefix}2380`));
    return this.serveThree("new", "--initial-cluster-state=existing");
  }

  /** The arguments of `env` for a command. It inherits no variables, because they could name a proxy or a cluster. */
  #shell(command: string, shell = ["bash", "--norc", "-c"]): string[] {
    const variables = [`HOME=${this.#directory}`, `PATH=${this.path("bin")}:${process.env.PATH}`, "SHELL=/bin/bash"];
    // The default timeouts are too short on a busy machine. etcdctl refuses a variable beside its flag.
    variables.push("ETCDCTL_DIAL_TIMEOUT=60s");
    if (!command.includes("--command-timeout")) variables.push("ETCDCTL_COMMAND_TIMEOUT=60s");
    const script = ["set -eu -o pipefail; cd", ...this.#exports, withDefaultAddresses(command)].join("\n");
    return ["-i", ...variables, ...shell, relocate(script, this.#places, this.#directory)];
  }
}

/** The settings of one of three members, as `npm start` chooses them. */
export function flagsOf(name: string, position: number): string {
  const [client, peer] = [2379, 2380].map((port) => `http://127.0.0.1:${PORT_PREFIXES[position]}${port}`);
  return [
    `--name=${name}${position + 1} --data-dir=data/${name}${position + 1}`,
    `--listen-client-urls=${client} --advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer} --initial-advertise-peer-urls=${peer}`,
    `--initial-cluster=${PORT_PREFIXES.map((prefix, i) => `${name}${i + 1}=http://127.0.0.1:${prefix}2380`)}`,
  ].join(" ");
}

/** Checks the output of `etcdctl endpoint hashkv` for three members. */
export function expectEqualHashes(output: string): void {
  const hashes = output.match(/(?<=127\.0\.0\.1:\d+, )\d+/g) ?? [];
  expect(hashes, output).toEqual([hashes[0], hashes[0], hashes[0]]);
}
