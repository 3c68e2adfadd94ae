/** The machines of the judge (test/simulator/disasters) as real processes, with the real doctor and the real commands. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import { decode } from "../../../proto/codec.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { must } from "../../../raft/assert.ts";
import type { Diagnosis } from "../../../src/tools/doctor/diagnosis.ts";
import type { Files } from "../../simulator/disasters/damage.ts";
import { type Disaster, describeDisaster, hasBadCertificate } from "../../simulator/disasters/disaster.ts";
import { judge, type Outcome } from "../../simulator/disasters/judge.ts";
import {
  type Advice,
  type Certificate,
  type Command,
  Failure,
  type Flags,
  type Machine,
  type Site,
  type Step,
  settingsOf,
} from "../../simulator/disasters/machines.ts";
import { CertificateFiles, createAuthority } from "../../support/certificates.ts";
import { ApiClient, type ServiceError } from "../../support/client.ts";
import { freePlaces, MemberProcess, type Place, quorate } from "../../support/cluster.ts";

const PASSWORD = "the-password-of-root";
const CALL = { timeoutMs: 5_000 };
const LINK_PROBLEMS = [
  "member-certificate",
  "members-disconnected",
  "member-cut-off",
  "replica-cut-off",
  "cannot-reconnect",
];

/** Rejects with the whole story. */
export async function judgeRealProcesses(disaster: Disaster): Promise<Outcome> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-judge-"));
  await writeFile(join(directory, "token"), "the-token-of-the-judge\n");
  await mkdir(join(directory, "archive"));
  const site = new RealSite(disaster, directory, await freePlaces(2 * disaster.members.length));
  try {
    return await judge(site, disaster);
  } catch (error) {
    const headline = error instanceof Failure ? `${error.checker}: ${error.message}` : String(error);
    throw new Error([headline, describeDisaster(disaster), ...site.notes].join("\n"), { cause: error });
  } finally {
    await site.close();
  }
}

class RealSite implements Site {
  readonly machines: readonly RealMachine[];
  readonly notes: string[] = [];
  readonly directory: string;
  readonly certificates = new CertificateFiles();
  /** The operator's shell has the credentials of root. */
  readonly environment: Readonly<Record<string, string>>;
  readonly snapshotFile: string;
  readonly archiveUrl: string;
  readonly #disaster: Disaster;
  readonly #startedAt = Date.now();

  /** Each member has two places. It takes the peer port of the second one when it moves. */
  constructor(disaster: Disaster, directory: string, places: readonly Place[]) {
    this.directory = directory;
    this.environment = disaster.protection === "none" ? {} : { ETCDCTL_USER: `root:${PASSWORD}` };
    this.snapshotFile = join(directory, "backup.db");
    this.archiveUrl = `file://${directory}/archive`;
    this.#disaster = disaster;
    for (const name of ["right", ...disaster.members.map((member) => member.name)]) {
      const authority = createAuthority(name);
      this.certificates.text(`${name}-ca.crt`, authority.cert);
      this.certificates.write(name, authority.issue("member", "both"));
      if (name !== "right") continue;
      this.certificates.text("expired-ca.crt", authority.cert);
      this.certificates.write("expired", authority.issue("member", "both", [-2, -1]));
    }
    const hasTls = disaster.members.some(hasBadCertificate);
    this.machines = disaster.members.map(({ name }, at) => {
      const [place, next] = [must(places[2 * at], name), must(places[2 * at + 1], name)];
      return new RealMachine(this, { ...place, name }, next.peer, hasTls);
    });
  }

  settingsOf(name: string): Flags {
    const peerUrlOf = (wanted: string): string =>
      must(
        this.machines.find((machine) => machine.name === wanted),
        wanted,
      ).peerUrl;
    const { archiveUrl, directory } = this;
    return settingsOf(this.#disaster, name, { peerUrlOf, archiveUrl, tokenFile: join(directory, "token") });
  }

  now(): number {
    return Date.now();
  }

  sleep(milliseconds: number): Promise<void> {
    return sleep(milliseconds);
  }

  note(text: string): void {
    this.notes.push(`${((Date.now() - this.#startedAt) / 1_000).toFixed(1)} s: ${text}`);
  }

  async askDoctor(): Promise<Advice[]> {
    const endpoints = this.machines.map(({ clientUrl }) => clientUrl).join();
    const { stdout, stderr } = await this.execute(quorate, ["doctor", "-w", "json", `--endpoints=${endpoints}`]);
    if (stdout === "") throw new Failure("doctor", `the doctor prints no JSON: ${stderr}`);
    const { problems }: Diagnosis = JSON.parse(stdout);
    return problems.map(({ kind, title, nextStep, step, stepIfLost, command, members }) => ({
      title: `${title}. ${nextStep}`,
      step: step && this.#withNames(step),
      stepIfLost: stepIfLost && this.#withNames(stepIfLost),
      // Other commands, such as a backup, are no part of a recovery.
      command: kind === "member-moved" && command ? { text: command, run: () => this.#run(command) } : undefined,
      unlinked: LINK_PROBLEMS.includes(kind) ? members : [],
    }));
  }

  #withNames({ stop, run, start }: Step): Step {
    const nameOf = (given: string): string => this.machines.find(({ clientUrl }) => clientUrl === given)?.name ?? given;
    return { stop: stop.map(nameOf), run: run && { ...run, machine: nameOf(run.machine) }, start: start.map(nameOf) };
  }

  async #run(command: string): Promise<void> {
    const password = "ETCDCTL_USER" in this.environment ? ` --password=${PASSWORD}` : "";
    const { stdout, stderr } = await this.execute("sh", ["-c", command + password], {});
    this.note(stdout + stderr);
  }

  /** The exit code does not matter: the doctor's is its severity, and it shows the effect of any other command. */
  execute(program: string, words: readonly string[], environment = this.environment) {
    const env = { PATH: process.env["PATH"], ...environment };
    return new Promise<{ stdout: string; stderr: string }>((resolve) => {
      execFile(program, words, { env, timeout: 60_000 }, (_, stdout, stderr) => resolve({ stdout, stderr }));
    });
  }

  async close(): Promise<void> {
    await Promise.all(this.machines.map((machine) => machine.close()));
    this.certificates.remove();
    await rm(this.directory, { recursive: true, force: true });
  }
}

class RealMachine implements Machine {
  readonly name: string;
  readonly clientUrl: string;
  readonly #site: RealSite;
  #place: Place;
  readonly #nextPeerPort: number;
  readonly #dataDir: string;
  readonly #hasTls: boolean;
  readonly #client: ApiClient;
  /** The member, and the commands that have run on this machine. */
  readonly #processes: MemberProcess[] = [];
  /** The name of the files with its certificate, and with the CA that it trusts. */
  #certificate = "right";
  #linked: { readonly process: MemberProcess; readonly since: number } | undefined;
  #stops = 0;
  #commands = 0;

  constructor(site: RealSite, place: Place, nextPeerPort: number, hasTls: boolean) {
    this.name = place.name;
    this.clientUrl = `http://127.0.0.1:${place.client}`;
    this.#site = site;
    this.#place = place;
    this.#dataDir = join(site.directory, place.name);
    this.#nextPeerPort = nextPeerPort;
    this.#hasTls = hasTls;
    this.#client = new ApiClient(`127.0.0.1:${place.client}`);
  }

  get isBusy(): boolean {
    return this.#commands > 0 || this.#processes.some(({ running }) => running);
  }

  get lastWords(): string {
    return this.#processes.at(-1)?.log.trimEnd().split("\n").at(-1) ?? "";
  }

  get linkedSince(): number | undefined {
    return this.#linked?.process.running ? this.#linked.since : undefined;
  }

  get peerUrl(): string {
    return `${this.#hasTls ? "https" : "http"}://127.0.0.1:${this.#place.peer}`;
  }

  get identity(): Flags {
    return { name: this.name, "initial-advertise-peer-urls": this.peerUrl, "advertise-client-urls": this.clientUrl };
  }

  /** Returns the flag that names the file. `restore` with a source takes most settings only from there. */
  #writeSettings(changes: Flags = {}): string {
    const file = (ending: string): string => join(this.#site.certificates.directory, this.#certificate + ending);
    const settings = {
      ...this.#site.settingsOf(this.name),
      "listen-peer-urls": this.peerUrl,
      "data-dir": this.#dataDir,
      "listen-client-urls": this.clientUrl,
      "advertise-client-urls": this.clientUrl,
      "heartbeat-interval": 50,
      "election-timeout": 500,
      "bcrypt-cost": 4,
      ...(this.#hasTls && {
        "peer-transport-security": {
          "cert-file": file(".crt"),
          "key-file": file(".key"),
          "trusted-ca-file": file("-ca.crt"),
          "client-cert-auth": true,
        },
      }),
      ...changes,
    };
    const path = `${this.#dataDir}-${this.#processes.length}.yaml`;
    writeFileSync(path, JSON.stringify(settings));
    return `--config-file=${path}`;
  }

  #launch(words: readonly string[], environment = {}): MemberProcess {
    const { name, client, peer } = this.#place;
    const process = new MemberProcess(name, this.#dataDir, client, peer, words, quorate, environment);
    this.#processes.push(process);
    process.start();
    return process;
  }

  start(changes: Flags = {}): void {
    const process = this.#launch([this.#writeSettings(changes)]);
    if (this.#certificate === "right" && changes["name"] === undefined) this.#linked = { process, since: Date.now() };
  }

  /** After a refusal, runs the first command that is printed. Without a terminal, that has the flags for the losses. */
  async run(given: Command, onLosses: (losses: readonly string[]) => void): Promise<boolean> {
    const { command, flags = [], source, changes, limitMs } = given;
    const sources = source === undefined ? [] : [source === "file" ? this.#site.snapshotFile : this.#site.archiveUrl];
    const stops = this.#stops;
    const runOnce = async (words: readonly string[]) => {
      const process = this.#launch(words, this.#site.environment);
      const timer = limitMs === undefined ? undefined : setTimeout(() => void process.kill("SIGKILL"), limitMs);
      const { code } = await process.exited().finally(() => clearTimeout(timer));
      const said = process.log.split("\n").filter((line) => !line.startsWith("{"));
      this.#site.note(`${command} on ${this.name} ends with ${code}:\n${said.join("\n")}`);
      return { hasSucceeded: code === 0 && stops === this.#stops, output: process.log };
    };
    this.#commands++;
    try {
      let words = [command, ...sources, ...flags, this.#writeSettings(changes)];
      for (const tried = new Set<string>(); ; ) {
        const { hasSucceeded, output } = await runOnce(words);
        const printed = /^ +quorate (.*)/m.exec(output)?.[1];
        if (hasSucceeded || printed === undefined || tried.has(printed) || stops !== this.#stops) return hasSucceeded;
        tried.add(printed);
        onLosses(output.match(/(?<=^Loss: ).*/gm) ?? []);
        // A directory in use is refused before the plan, in words of its own.
        if (/^To replace that data/m.test(output)) onLosses([`the data in ${this.#dataDir} is replaced`]);
        // No path has a space or a quote.
        words = printed.replaceAll("'", "").split(" ");
      }
    } finally {
      this.#commands--;
    }
  }

  stop(): Promise<void> {
    return this.#end("SIGTERM");
  }

  kill(): Promise<void> {
    return this.#end("SIGKILL");
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    this.#stops++;
    await Promise.all(this.#processes.map((process) => process.kill(signal)));
    while (this.isBusy) await sleep(1);
  }

  async close(): Promise<void> {
    this.#client.close();
    await this.kill();
  }

  /** Like tar, it skips a file that vanishes meanwhile. */
  async readFiles(): Promise<Files> {
    const files = new Map<string, Buffer>();
    for (const entry of await readdir(this.#dataDir, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue;
      const path = join(entry.parentPath, entry.name);
      try {
        files.set(relative(this.#dataDir, path), await readFile(path));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      }
    }
    return files;
  }

  async replaceFiles(files: Files): Promise<void> {
    await rm(this.#dataDir, { recursive: true, force: true });
    for (const [name, content] of files) {
      const path = join(this.#dataDir, name);
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      await writeFile(path, content, { mode: 0o600 });
    }
  }

  setCertificate(certificate: Certificate): void {
    this.#certificate = certificate === "wrong CA" ? this.name : certificate;
  }

  moveToNewAddress(): void {
    this.#place = { ...this.#place, peer: this.#nextPeerPort };
  }

  /** Logs in if the member requires that. Returns undefined if a call fails. */
  async #call<T>(work: (client: ApiClient, isProtected: boolean) => Promise<T>): Promise<T | undefined> {
    const client = this.#client;
    try {
      client.logout();
      const isProtected = await client.range({ key: "no key" }, CALL.timeoutMs).then(
        () => false,
        (error: ServiceError) => error.details === "etcdserver: user name is empty" || Promise.reject(error),
      );
      if (isProtected) await client.login("root", PASSWORD);
      return await work(client, isProtected);
    } catch (error) {
      if ((error as ServiceError).code in status) return undefined;
      throw error;
    }
  }

  put(key: string, value: string): Promise<number | undefined> {
    return this.#call(async (client) => Number((await client.put(key, value)).header?.revision));
  }

  async sync(): Promise<boolean> {
    return (await this.#call((client) => client.unary(rpcs.KVDeleteRange, { key: "no key" }, CALL))) !== undefined;
  }

  read() {
    return this.#call(async (client, isProtected) => {
      const { header, kvs } = await client.range({ key: "\0", rangeEnd: "\0" }, CALL.timeoutMs);
      const { members } = await client.unary(rpcs.ClusterMemberList, { linearizable: true }, CALL);
      const pairs = kvs.map((bytes) => decode(KeyValue, bytes));
      return {
        clusterId: must(header, "a header").clusterId,
        revision: Number(header?.revision),
        values: new Map(pairs.map(({ key, value }) => [key, Buffer.from(value).toString()])),
        members: members.map(({ name, isLearner }) => (isLearner ? `${name} (learner)` : name)),
        isProtected,
      };
    });
  }

  async saveSnapshot(): Promise<void> {
    const words = ["snapshot", "save", this.#site.snapshotFile, `--endpoints=${this.clientUrl}`];
    const { stdout, stderr } = await this.#site.execute(quorate, words);
    this.#site.note(stdout + stderr);
  }

  async enableAuthentication(): Promise<void> {
    await this.#client.unary(rpcs.AuthUserAdd, { name: "root", password: PASSWORD });
    await this.#client.unary(rpcs.AuthUserGrantRole, { user: "root", role: "root" });
    await this.#client.unary(rpcs.AuthAuthEnable, {});
  }

  async hasArchivedAll(): Promise<boolean> {
    const metrics = await fetch(`${this.clientUrl}/metrics`).then((response) => response.text(), String);
    return /^etcd_server_is_leader 1$/m.test(metrics) && /^quorate_archive_lag_seconds 0$/m.test(metrics);
  }
}
