/** A network of its own for one test, so that routes, addresses and the resolver of the machine play no part. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ServiceRecord } from "../../server/datadir/discovery/dns-server.ts";
import { MemberProcess, root } from "../../support/cluster.ts";
import { type CommandResult, run } from "../../support/etcdctl.ts";

const UNSHARE = ["--map-root-user", "--net", "--mount"];
/** A link with both ends inside the namespace. */
const LINK =
  "ip link set lo up; ip link add name near type veth peer name far; ip link set near up; ip link set far up";
/** Users other than root often have no sbin, where `ip` is. */
const PATH = `${process.env["PATH"]}:/usr/sbin:/sbin`;

/** The servers of namespace-servers.ts listen on 127.0.0.1. */
export const PROXY = "127.0.0.1:3128";

/** The settings of the machine must not reach programs in the namespace. */
const CLEAN_ENV = Object.fromEntries(
  Object.keys(process.env).flatMap((name) =>
    /_proxy$|^ETCDCTL_|^RES_OPTIONS$|^LOCALDOMAIN$/i.test(name) ? [[name, ""]] : [],
  ),
);

export interface NetworkPlan {
  /** Shell commands that give the link `near` its addresses and routes. */
  readonly setup?: readonly string[];
  /** More lines of /etc/resolv.conf. */
  readonly resolver?: string;
  /** More lines of /etc/hosts. */
  readonly hosts?: string;
  readonly records?: Readonly<Record<string, readonly ServiceRecord[]>>;
}

export class Namespace {
  readonly directory = mkdtempSync(join(tmpdir(), "quorate-e2e-"));
  readonly #servers: ChildProcess;
  readonly #members: MemberProcess[] = [];

  private constructor({ setup = [], resolver = "", hosts = "", records = {} }: NetworkPlan) {
    const files = { "resolv.conf": `nameserver 127.0.0.1\n${resolver}\n`, hosts: `127.0.0.1 localhost\n${hosts}\n` };
    for (const [name, text] of Object.entries({ ...files, tunnels: "" }))
      writeFileSync(join(this.directory, name), text);
    const mounts = Object.keys(files).map((name) => `mount --bind "${this.directory}/${name}" /etc/${name}`);
    const script = [LINK, ...mounts, ...setup, 'exec "$@"'].join("\n");
    const program = [process.execPath, "--import=tsx", join(root, "test/e2e/network/namespace-servers.ts")];
    const words = [...program, join(this.directory, "tunnels"), JSON.stringify(records)];
    this.#servers = spawn("unshare", [...UNSHARE, "sh", "-ec", script, "sh", ...words], {
      cwd: root,
      env: { PATH },
      stdio: ["pipe", "pipe", "inherit"],
    });
  }

  static async open(plan: NetworkPlan): Promise<Namespace> {
    const namespace = new Namespace(plan);
    await new Promise((resolve, reject) => {
      namespace.#servers.stdout?.once("data", resolve);
      namespace.#servers.once("exit", (code) => reject(new Error(`the namespace ended with ${code}`)));
    });
    return namespace;
  }

  /** Returns the tunnels that the proxy has opened since the last call, each once: "host:port" or "user:password@host:port". */
  newTunnels(): string[] {
    const file = join(this.directory, "tunnels");
    const lines = readFileSync(file, "utf8").split("\n");
    writeFileSync(file, "");
    return [...new Set(lines)].filter((line) => line !== "");
  }

  /** Starts a member with only these flags and a data directory. */
  start(binary: string, name: string, flags: readonly string[], env: Record<string, string> = {}): MemberProcess {
    const dataDir = join(this.directory, name);
    const words = [...this.#entry, binary, ...flags];
    if (!flags.some((flag) => flag.startsWith("--config-file"))) words.push(`--name=${name}`, `--data-dir=${dataDir}`);
    const member = new MemberProcess(name, dataDir, 0, 0, words, "nsenter", { ...CLEAN_ENV, ...env });
    this.#members.push(member);
    member.start();
    return member;
  }

  run(command: string, words: readonly string[], env: Record<string, string> = {}): Promise<CommandResult> {
    return run("nsenter", [...this.#entry, command, ...words], { env: { ...CLEAN_ENV, ...env } });
  }

  async close(): Promise<void> {
    await Promise.all(this.#members.filter(({ running }) => running).map((member) => member.kill()));
    this.#servers.stdin?.end();
    if (this.#servers.exitCode === null) await once(this.#servers, "exit");
    rmSync(this.directory, { recursive: true, force: true });
  }

  get #entry(): string[] {
    return [`--target=${this.#servers.pid}`, "--user", "--preserve-credentials", "--net", "--mount", `--wd=${root}`];
  }
}
