/** The computer and the machines of docs/three-machines.md, as folders and loopback addresses. See stand-in.sh. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { quorate, root } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";
import { adjacentPorts } from "../support/ports.ts";
import { until } from "../support/until.ts";
import { runRecorded } from "./blocks.ts";

const HOSTS = ["db1", "db2", "db3", "db4"];
const STAND_INS = ["ssh", "scp", "sudo", "systemctl", "usermod", "mountpoint"];

export class Machines {
  readonly #directory = mkdtempSync(join(tmpdir(), "quorate-machines-"));
  /** The client port of each host. The next two ports are for peers and probes. */
  readonly #ports: readonly number[];
  /** Each text has its own shell, which repeats these lines. */
  readonly #exports: string[] = [];

  private constructor(ports: readonly number[]) {
    this.#ports = ports;
    for (const folder of ["bin", "desk", "mnt/backups"]) mkdirSync(this.#path(folder), { recursive: true });
    symlinkSync(quorate, this.#path("bin/quorate"));
    for (const name of STAND_INS) symlinkSync(join(root, "test/manual/stand-in.sh"), this.#path(`bin/${name}`));
    for (const host of HOSTS) this.#install(host);
  }

  static async create(): Promise<Machines> {
    const ports: number[] = [];
    while (ports.length < HOSTS.length) ports.push(await adjacentPorts(3));
    return new Machines(ports);
  }

  /** Runs a text on the reader's computer, and rejects if a command fails. `edit` fills in the reader's own values. */
  type(text: string, edit = (printed: string): string => printed): Promise<string> {
    return runRecorded(text, async () => {
      const script = this.#relocate(["set -eu -o pipefail; cd", ...this.#exports, edit(text)].join("\n"));
      const variables = [
        `HOME=${this.#path("desk")}`,
        `MACHINES=${this.#directory}`,
        `PATH=${this.#path("bin")}:${process.env.PATH}`,
        // The default timeouts are too short on a busy machine.
        "ETCDCTL_DIAL_TIMEOUT=30s",
        "ETCDCTL_COMMAND_TIMEOUT=30s",
      ];
      const shell = ["-i", ...variables, "bash", "--norc", "-c", script];
      const { code, stdout, stderr } = await run("env", shell, { timeoutMs: 280_000 });
      if (code !== 0) throw new Error(`${text}: exit code ${code}\n${stdout}${stderr}`);
      if (text.startsWith("export ")) this.#exports.push(text);
      return stdout + stderr;
    });
  }

  /** Puts an empty machine with the same address in the place of a host. */
  async replace(host: string): Promise<void> {
    await this.#kill(host);
    rmSync(this.#path(host), { recursive: true });
    this.#install(host);
  }

  async destroy(): Promise<void> {
    await Promise.all(HOSTS.map((host) => this.#kill(host)));
    rmSync(this.#directory, { recursive: true });
  }

  async #kill(host: string): Promise<void> {
    const file = this.#path(`${host}/pid`);
    if (!existsSync(file)) return;
    const pid = Number(readFileSync(file, "utf8"));
    if (!(pid > 0)) throw new Error(`${file} has no process id`);
    process.kill(pid, "SIGKILL");
    await until(`${host} has ended`, () => !existsSync(file));
  }

  #install(host: string): void {
    for (const folder of ["home", "etc", "run", "var/lib/quorate", "var/log/quorate-audit"])
      mkdirSync(this.#path(`${host}/${folder}`), { recursive: true, mode: 0o700 });
    writeFileSync(this.#path(`${host}/probes`), `127.0.0.1:${Number(this.#ports[HOSTS.indexOf(host)]) + 2}`);
  }

  #relocate(script: string): string {
    return script
      .replaceAll("/mnt/backups", this.#path("mnt/backups"))
      .replaceAll(/10\.0\.0\.([1-4])(?::2379)?/g, (_, n: string) => `127.0.0.${n}:${this.#ports[Number(n) - 1]}`);
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }
}
