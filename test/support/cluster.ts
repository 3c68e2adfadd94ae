import { type ChildProcess, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type { ChannelCredentials } from "@grpc/grpc-js";
import { rpcs } from "../../proto/generated/services.ts";
import { ApiClient } from "./client.ts";
import { freePorts } from "./ports.ts";

export const root = join(import.meta.dirname, "..", "..");
export const quorateScript = join(root, "bin", "quorate");
/** The benchmarks name the single executable in QUORATE_BIN. */
export const quorate = process.env["QUORATE_BIN"] || quorateScript;
const READY = "ready to serve client requests";
const LOG_SHOWN = 8_000;

/** No member outlives the process that started it. */
const running = new Set<ChildProcess>();
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** A supervisor follows a process while it runs. */
interface Supervisor {
  /** Gets each line of the standard error. */
  onLine(line: string): void;
  /** With this function, the process gets Node's channel for messages. */
  readonly onMessage: ((message: unknown) => void) | undefined;
}

/** One member as a process, as an operator would start it. */
export class MemberProcess {
  readonly name: string;
  readonly dataDir: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly flags: readonly string[];
  /** `quorate`, or etcd for comparisons. */
  readonly binary: string;
  /** Added to the environment of this process. A supervised member gets only these variables. */
  readonly env: Readonly<Record<string, string>>;
  #child: ChildProcess | undefined;
  #log = "";
  #exit: Promise<Exit> | undefined;
  /** A signal was sent that may end the process, or the test waits for its end. */
  #asked = false;

  constructor(
    name: string,
    dataDir: string,
    clientPort: number,
    peerPort: number,
    flags: readonly string[],
    binary = quorate,
    env: Readonly<Record<string, string>> = {},
  ) {
    this.binary = binary;
    this.env = env;
    this.name = name;
    this.dataDir = dataDir;
    this.clientPort = clientPort;
    this.peerPort = peerPort;
    this.flags = flags;
  }

  get endpoint(): string {
    return `127.0.0.1:${this.clientPort}`;
  }

  get peerUrl(): string {
    const scheme = this.flags.some((flag) => flag.startsWith("--listen-peer-urls=https:")) ? "https" : "http";
    return `${scheme}://127.0.0.1:${this.peerPort}`;
  }

  get pid(): number {
    if (this.#child?.pid === undefined) throw new Error(`${this.name} does not run`);
    return this.#child.pid;
  }

  get running(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** The log of the process since its last start. */
  get log(): string {
    return this.#log;
  }

  /** The same member with further flags, which override its own, or with another program. It is not started. */
  variant(extraFlags: readonly string[], binary = this.binary): MemberProcess {
    const { name, dataDir, clientPort, peerPort, flags, env } = this;
    return new MemberProcess(name, dataDir, clientPort, peerPort, [...flags, ...extraFlags], binary, env);
  }

  start(supervisor?: Supervisor): void {
    if (this.running) throw new Error(`${this.name} runs already`);
    if (!existsSync(join(root, "dist", "program", "main.js"))) throw new Error("not built: run npm run build");
    this.#log = "";
    this.#asked = false;
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("ETCD"));
    const env = supervisor ? this.env : { ...Object.fromEntries(inherited), ...this.env };
    const channel = supervisor?.onMessage ? (["ipc"] as const) : [];
    const child = spawn(this.binary, this.flags, { stdio: ["ignore", "pipe", "pipe", ...channel], env });
    this.#child = child;
    running.add(child);
    child.once("error", ({ message }) => (this.#log += `cannot run ${this.binary}: ${message}\n`));
    child.once("exit", () => running.delete(child));
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding("utf8").on("data", (text: string) => (this.#log += text));
    }
    if (supervisor && child.stderr) createInterface(child.stderr).on("line", supervisor.onLine);
    if (supervisor?.onMessage) child.on("message", supervisor.onMessage);
    // At "exit", the end of the log may still be in the pipes. They stay open if a wrapper has left a child behind.
    this.#exit = new Promise((resolve) => {
      child.once("close", (code, signal) => resolve({ code, signal }));
      child.once("exit", (code, signal) => setTimeout(() => resolve({ code, signal }), 2_000).unref());
    });
  }

  /** Starts a member that must exit with code 1. Returns its log. */
  async failToStart(): Promise<string> {
    this.start();
    const { code, signal } = await this.exited();
    if (code !== 1) throw new Error(`${this.name} ended with ${code ?? signal}, not with 1:\n${this.log}`);
    return this.log;
  }

  /** Resolves when the log since the last start contains the text. */
  async logged(text: string, timeoutMs = 60_000): Promise<void> {
    const deadline = Date.now() + timeoutMs;
    while (!this.log.includes(text)) {
      if (!this.running) {
        await this.#exit;
        if (this.log.includes(text)) return;
        throw new Error(`${this.name} ended before it logged "${text}":\n${this.log}`);
      }
      if (Date.now() > deadline) throw new Error(`${this.name} never logged "${text}":\n${this.log}`);
      await sleep(5);
    }
  }

  ready(timeoutMs = 60_000): Promise<void> {
    return this.logged(READY, timeoutMs);
  }

  /** Whether the process ended with an error although no test ended it. */
  get crashed(): boolean {
    return this.#child !== undefined && !this.running && !this.#asked && this.#child.exitCode !== 0;
  }

  signal(signal: NodeJS.Signals): void {
    this.#asked ||= signal !== "SIGSTOP" && signal !== "SIGCONT";
    this.#child?.kill(signal);
  }

  /** The message is lost if the process has no channel, or has just ended. */
  send(message: object): void {
    if (this.#child?.connected) this.#child.send(message, () => undefined);
  }

  async exited(): Promise<Exit> {
    if (this.#exit === undefined) throw new Error(`${this.name} was never started`);
    this.#asked = true;
    return this.#exit;
  }

  /** After SIGKILL, the disk may lack writes that other members have acknowledged. See `Cluster.killSynced`. */
  async kill(signal: NodeJS.Signals = "SIGKILL"): Promise<Exit> {
    this.signal(signal);
    return this.exited();
  }
}

export class Cluster {
  readonly directory: string;
  #members: readonly MemberProcess[];
  readonly #former: MemberProcess[] = [];
  readonly #clients = new Map<MemberProcess, ApiClient>();
  readonly #credentials: ChannelCredentials | undefined;
  #destroyed = false;

  /** `credentials`: of the clients, for members behind TLS. */
  constructor(members: readonly MemberProcess[], directory: string, credentials?: ChannelCredentials) {
    this.#members = members;
    this.directory = directory;
    this.#credentials = credentials;
  }

  get members(): readonly MemberProcess[] {
    return this.#members;
  }

  /** Adds a member that was added to the cluster and will be started. */
  include(member: MemberProcess): void {
    this.#members = [...this.#members, member];
  }

  /** Removes a member that was removed from the cluster. Its process ends with the cluster at the latest. */
  exclude(member: MemberProcess): void {
    this.#members = this.#members.filter((other) => other !== member);
    this.#former.push(member);
  }

  /** Puts another process in the place of a member. Returns `next`. */
  replace(former: MemberProcess, next: MemberProcess): MemberProcess {
    this.exclude(former);
    this.include(next);
    return next;
  }

  get endpoints(): string[] {
    return this.members.map((member) => member.endpoint);
  }

  member(position: number): MemberProcess {
    const member = this.members[position];
    if (member === undefined) throw new Error(`no member ${position}`);
    return member;
  }

  others(member: MemberProcess): MemberProcess[] {
    return this.members.filter((other) => other !== member);
  }

  get clients(): ApiClient[] {
    return this.members.map((member) => this.client(member));
  }

  client(member = this.member(0)): ApiClient {
    let client = this.#clients.get(member);
    if (client === undefined) {
      client = new ApiClient(member.endpoint, undefined, this.#credentials);
      this.#clients.set(member, client);
    }
    return client;
  }

  get destroyed(): boolean {
    return this.#destroyed;
  }

  /** Resolves when these members serve requests, and the clients of this process reach them. */
  async ready(members = this.members.filter((member) => member.running)): Promise<void> {
    await Promise.all(
      members.map(async (member) => {
        await member.ready();
        await this.client(member).connected();
      }),
    );
  }

  /** Starts these members, and resolves when they are ready. */
  async start(members = this.members): Promise<void> {
    for (const member of members) member.start();
    await this.ready([...members]);
  }

  /** Ends these members at the same time, starts them again, and resolves when they are ready. */
  async restart(members = this.members, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    await Promise.all(members.map((member) => member.kill(signal)));
    await this.start(members);
  }

  /**
   * Kills a member whose log has everything that was committed before this call, and records it as committed. That includes
   * the announcements of all ready members. The cluster needs a majority. No key or revision changes.
   * The state store may be behind the log, and has compacted rows unless the compaction was `physical`.
   */
  async killSynced(member: MemberProcess): Promise<void> {
    const write = () => this.client(member).unary(rpcs.KVDeleteRange, { key: "a key that no test writes" });
    // A member answers a write only when its own disk has that entry, and thus all earlier ones.
    await write();
    // The commit index reaches the disk with the next entry.
    await write();
    await member.kill();
  }

  /** Returns the member that every running member reports as leader. `metadata`: of the calls. */
  async leader(timeoutMs = 30_000, metadata: Record<string, string> = {}): Promise<MemberProcess> {
    const deadline = Date.now() + timeoutMs;
    for (;;) {
      const running = this.members.filter((member) => member.running);
      const seen = await Promise.all(
        running.map(async (member) => {
          try {
            const status = await this.client(member).status(2_000, metadata);
            return { member, id: status.header?.memberId ?? 0n, leader: status.leader };
          } catch {
            return undefined;
          }
        }),
      );
      const leaders = new Set(seen.map((item) => item?.leader));
      const found = seen.find((item) => item !== undefined && item.id === item.leader && item.leader !== 0n);
      if (leaders.size === 1 && found !== undefined) return found.member;
      if (Date.now() > deadline) throw new Error("the members agree on no leader");
      await sleep(20);
    }
  }

  async followers(): Promise<MemberProcess[]> {
    const leader = await this.leader();
    return this.members.filter((member) => member !== leader && member.running);
  }

  async follower(): Promise<MemberProcess> {
    const [follower] = await this.followers();
    if (follower === undefined) throw new Error("no follower");
    return follower;
  }

  /** Ends all processes and removes the data. Shows why a process ended by itself: a test may only see that it did. */
  async destroy(): Promise<void> {
    this.#destroyed = true;
    for (const client of this.#clients.values()) client.close();
    const all = [...this.#members, ...this.#former];
    for (const { name, log } of all.filter((member) => member.crashed)) {
      console.error(`${name} ended by itself. The end of its log:\n${log.slice(-LOG_SHOWN)}`);
    }
    await Promise.all(all.filter((member) => member.running).map((member) => member.kill()));
    await rm(this.directory, { recursive: true, force: true });
  }
}

export interface Place {
  readonly name: string;
  readonly client: number;
  readonly peer: number;
}

/** `initial` is the value of --initial-cluster. */
export function memberAt(
  directory: string,
  { name, client, peer }: Place,
  initial: string,
  extraFlags: readonly string[] = [],
  binary = quorate,
  env: Readonly<Record<string, string>> = {},
): MemberProcess {
  const dataDir = join(directory, name);
  const flags = [
    `--name=${name}`,
    `--data-dir=${dataDir}`,
    `--listen-client-urls=http://127.0.0.1:${client}`,
    `--advertise-client-urls=http://127.0.0.1:${client}`,
    `--listen-peer-urls=http://127.0.0.1:${peer}`,
    `--initial-advertise-peer-urls=http://127.0.0.1:${peer}`,
    `--initial-cluster=${initial}`,
    `--initial-cluster-token=${directory}`,
    ...extraFlags,
  ];
  return new MemberProcess(name, dataDir, client, peer, flags, binary, env);
}

/** Returns places with free ports for the members m1, m2, and so on. */
export async function freePlaces(count: number): Promise<Place[]> {
  const ports = await freePorts(2 * count);
  return Array.from({ length: count }, (_, i) => ({
    name: `m${i + 1}`,
    client: ports[2 * i] as number,
    peer: ports[2 * i + 1] as number,
  }));
}

/** Flags for all members, or a function that returns those of each member. They override the flags of `memberAt`. */
type Flags = readonly string[] | ((place: Place, all: readonly Place[], directory: string) => readonly string[]);

/** Creates members with free ports and a new directory. They are not started. Several binaries take turns. */
export async function createCluster(
  count: number,
  extraFlags: Flags = [],
  binary: string | readonly string[] = quorate,
  env: Readonly<Record<string, string>> = {},
): Promise<Cluster> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-e2e-"));
  const places = await freePlaces(count);
  const initial = places.map(({ name, peer }) => `${name}=http://127.0.0.1:${peer}`).join(",");
  const binaries = [binary].flat();
  const members = places.map((place, i) => {
    const flags = typeof extraFlags === "function" ? extraFlags(place, places, directory) : extraFlags;
    return memberAt(directory, place, initial, flags, binaries[i % binaries.length], env);
  });
  return new Cluster(members, directory);
}

export const startCluster: typeof createCluster = async (...settings) => startAll(await createCluster(...settings));

/** Resolves when all members serve requests. If that fails, the cluster is destroyed. */
export async function startAll(cluster: Cluster): Promise<Cluster> {
  try {
    await cluster.start();
  } catch (error) {
    await cluster.destroy();
    throw error;
  }
  return cluster;
}
