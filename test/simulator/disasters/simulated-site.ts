/**
 * The machines of the judge in the simulator. A bad certificate is modelled by its effect: no call between that machine and another one
 * succeeds. The doctor is replaced by the function that chooses its step, and it names each member with a bad certificate or an unlisted address.
 */

import { decode } from "../../../proto/codec.ts";
import { DeleteRangeRequest, PutRequest, type PutResponse } from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { must } from "../../../raft/assert.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { ApiError } from "../../../src/api/errors.ts";
import type { AskOnce } from "../../../src/platform/loss.ts";
import { NoPointInTimeError } from "../../../src/server/archive/catalog.ts";
import { type Config, parseConfig } from "../../../src/server/config/config.ts";
import { ConfigError } from "../../../src/server/config/flag-values.ts";
import { isDamage } from "../../../src/server/datadir/files/damaged-data.ts";
import type { Host } from "../../../src/server/lifecycle/host.ts";
import { Channel } from "../../../src/server/lifecycle/joining/channel.ts";
import type { Server } from "../../../src/server/member/server.ts";
import { nextStep } from "../../../src/server/recovery/next-step.ts";
import { RestoreError } from "../../../src/server/recovery/restore/new-member.ts";
import { recover } from "../../../src/tools/cli/repair/force/force-command.ts";
import { HealCommand } from "../../../src/tools/cli/repair/heal/heal-command.ts";
import type { HealOperator } from "../../../src/tools/cli/repair/heal/operator.ts";
import { writeNewFile } from "../../../storage/disk/files.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import type { Pod } from "../joining/fleet.ts";
import { JOIN_TOKEN, Process, type Task } from "../joining/process.ts";
import type { Stage } from "../joining/stage.ts";
import { ARCHIVE_URL } from "../sim-archive.ts";
import { createSimEnv } from "../sim-env.ts";
import { peerUrl } from "../sim-network.ts";
import { textOf } from "../supervisor.ts";
import type { Files } from "./damage.ts";
import type { Disaster } from "./disaster.ts";
import {
  type Advice,
  type Certificate,
  type Command,
  type Flags,
  type Machine,
  type Site,
  settingsOf,
  wordsOf,
} from "./machines.ts";
import { restore } from "./simulated-restore.ts";

const DATA_DIR = "/data";
const AS_ROOT = { ...PATIENT, certificateName: "root" };
const CALL_MS = 5_000;

type Say = (line: string) => void;

export class SimulatedSite implements Site {
  readonly machines: readonly SimulatedMachine[];
  readonly stage: Stage;
  /** The content of the snapshot file. */
  snapshot = Buffer.alloc(0);
  /** The end of the last partition. */
  linkedAt = 0;
  readonly #pods: ReadonlyMap<string, Pod>;
  readonly #disaster: Disaster;

  /** The stage has one pod for each member of the disaster. */
  constructor(stage: Stage, disaster: Disaster) {
    this.stage = stage;
    this.#disaster = disaster;
    this.#pods = new Map(disaster.members.map(({ name }, at) => [name, must(stage.fleet.members[at], name)]));
    this.machines = [...this.#pods].map(([name, pod]) => new SimulatedMachine(this, name, pod));
  }

  now(): number {
    return this.stage.world.now;
  }

  sleep(milliseconds: number): Promise<void> {
    return this.stage.sleep(milliseconds);
  }

  note(text: string): void {
    this.stage.world.note("judge", "notes", text);
  }

  configOf(name: string, changes: Flags = {}): Config {
    const peerUrlOf = (each: string): string => must(this.#pods.get(each), each).url;
    const flags = {
      ...settingsOf(this.#disaster, name, { peerUrlOf, archiveUrl: ARCHIVE_URL, tokenFile: "/token" }),
      "data-dir": DATA_DIR,
      "advertise-client-urls": `http://${name}:2379`,
      // Simulated clients have the names of certificates without TLS.
      "client-cert-auth": true,
      ...changes,
    };
    const parsed = parseConfig(wordsOf(flags), {}, () => "");
    if (parsed.kind !== "run") throw new Error("a configuration that does not run");
    return { ...parsed.config, protectionGaps: [] };
  }

  async askDoctor(): Promise<Advice[]> {
    const unlinked = this.machines
      .filter(({ hasBadCertificate, isBusy }) => hasBadCertificate && isBusy)
      .map(({ name }) => name);
    const sources = this.machines
      .flatMap(({ process }) => process?.describe() ?? [])
      // Only a process that waits for its peers reports a failed handshake.
      .map((each) => ({
        ...each,
        hasTlsFailure: unlinked.length > 0 && !["running", "withdrawn"].includes(each.kind),
      }));
    const silent = this.machines.filter(({ isBusy }) => !isBusy).map(({ name }) => name);
    const next = nextStep(sources, silent);
    return [
      ...this.machines.flatMap((machine) => machine.newAddress() ?? []),
      { title: next?.text ?? JSON.stringify(sources), step: next?.step, stepIfLost: next?.ifLost?.step },
      ...(unlinked.length > 0 ? [{ title: `${unlinked} cannot reach the other members`, unlinked }] : []),
    ];
  }

  partition(names: readonly string[]): () => void {
    const { network } = this.stage;
    const sideOf = (isNamed: boolean) =>
      [...this.#pods].flatMap(([name, pod]) => (names.includes(name) === isNamed ? pod.number : []));
    const change = (how: "cut" | "mend"): void => {
      for (const one of sideOf(true)) {
        for (const other of sideOf(false)) {
          network[how](one, other);
          network[how](other, one);
        }
      }
      this.linkedAt = how === "cut" ? Number.POSITIVE_INFINITY : this.now();
    };
    change("cut");
    return () => change("mend");
  }

  /** The client API, as `quorate heal` calls it with the operator's credentials. */
  readonly addLearner: HealOperator["addLearner"] = async ({ clusterId, memberId }, peerUrls) => {
    const machine = this.machines.find(
      ({ process }) => process?.server?.clusterId === clusterId && process.server.memberId === memberId,
    );
    const added = await machine?.call((server) => server.membership.add([...peerUrls], true, AS_ROOT));
    return added === undefined ? "the cluster has not added it as a learner" : undefined;
  };
}

class SimulatedMachine implements Machine {
  readonly name: string;
  /** The member, or a command that uses its data. */
  process: Process | undefined;
  hasBadCertificate = false;
  #startedAt: number | undefined;
  readonly #site: SimulatedSite;
  readonly #pod: Pod;
  #lastWords = "";
  #runsCommand = false;
  #ended = Promise.resolve();

  constructor(site: SimulatedSite, name: string, pod: Pod) {
    this.name = name;
    this.#site = site;
    this.#pod = pod;
    pod.mayVote = true;
  }

  get isBusy(): boolean {
    return this.process !== undefined;
  }

  get linkedSince(): number | undefined {
    const since = Math.max(this.#startedAt ?? Number.POSITIVE_INFINITY, this.#site.linkedAt);
    return Number.isFinite(since) ? since : undefined;
  }

  get lastWords(): string {
    return this.#lastWords;
  }

  get identity(): Flags {
    const { name } = this;
    return { name, "initial-advertise-peer-urls": this.#pod.url, "advertise-client-urls": `http://${name}:2379` };
  }

  start(changes: Flags = {}): void {
    const config = this.#configOf(changes);
    if (config === undefined) return;
    this.#launch(config);
    if (!this.hasBadCertificate && config.name === this.name) this.#startedAt = this.#site.now();
  }

  #configOf(changes: Flags | undefined): Config | undefined {
    try {
      return this.#site.configOf(this.name, changes);
    } catch (error) {
      this.#exits(error);
      return undefined;
    }
  }

  async run(given: Command, onLosses: (losses: readonly string[]) => void): Promise<boolean> {
    const { command, changes, limitMs } = given;
    const site = this.#site;
    const ask: AskOnce = async (losses) => onLosses(losses.map(({ text }) => text));
    const say = (line: string): void => site.note(`${command} on ${this.name} says: ${line}`);
    const config = this.#configOf(changes);
    if (config === undefined) return false;
    if (command === "force-new-cluster") return await this.#forceNewCluster(config, given, say, ask);
    const isLossConfirmed = given.flags?.includes("--confirm-lost") === true;
    let hasSucceeded = false;
    this.#launch(config, async (_, host) => {
      const operator = { discardsOwnData: false, say, ask, addLearner: site.addLearner };
      if (command === "heal") await new HealCommand(config, host, operator).run();
      else
        await restore(config, host, {
          source: given.source,
          snapshot: site.snapshot,
          isLossConfirmed,
          say,
          askOnce: ask,
        });
      hasSucceeded = true;
    });
    const { process } = this;
    if (limitMs !== undefined) void site.sleep(limitMs).then(() => process?.end("kill"));
    await this.#ended;
    return hasSucceeded;
  }

  /** The command runs beside the member. */
  async #forceNewCluster(config: Config, { flags, limitMs }: Command, say: Say, askOnce: AskOnce): Promise<boolean> {
    const { world, network, archive, random } = this.#site.stage;
    // The command line refuses these settings.
    if (config.join === undefined) return false;
    const owner = { name: "command", dead: false, heldUntil: 0 };
    const env = createSimEnv(world, owner, this.#pod.clock, random);
    const askPeer: Host["askPeer"] = (...request) => network.ask(this.#pod.number, owner, ...request);
    try {
      const work = recover({
        ...{ env, say, askOnce, isLossConfirmed: false },
        voters: flags?.[0]?.replace("--voters=", "").split(","),
        channel: new Channel({ env, askPeer, joinToken: JOIN_TOKEN }, () => undefined),
        urls: [...config.join.founders, ...config.advertisePeerUrls],
        archive: config.archive && archive.seenBy(owner),
        archiveIntervalMs: config.archive?.intervalMs,
      });
      const interruption = limitMs === undefined ? [] : [this.#site.sleep(limitMs).then(() => false)];
      return await Promise.race([work.then(() => true), ...interruption]);
    } catch (error) {
      this.#exits(error);
      return false;
    } finally {
      owner.dead = true;
    }
  }

  /** A process may only refuse its settings or its data. */
  #exits(error: unknown): void {
    this.#lastWords = String(error);
    this.#site.note(`a process on ${this.name} exits: ${error}`);
    if ([ConfigError, RestoreError, NoPointInTimeError].some((kind) => error instanceof kind) || isDamage(error))
      return;
    this.#site.stage.fail("member", `${this.name}: ${textOf(error)}`);
  }

  #launch(config: Config, task?: Task): void {
    const { stage } = this.#site;
    if (this.isBusy) stage.fail("steps", `the doctor has not told the operator to stop ${this.name} first`);
    this.#runsCommand = task !== undefined;
    this.#ended = new Promise((resolve) => {
      const events = {
        onLogged: ({ lastLogged }: Process) => {
          this.#lastWords = lastLogged;
        },
        onFatal: (error: unknown) => this.#exits(error),
        onEnded: () => {
          this.process = undefined;
          this.#startedAt = undefined;
          resolve();
        },
      };
      this.process = new Process(stage, this.#pod, config, events, task);
    });
  }

  stop(): Promise<void> {
    if (this.#runsCommand) this.process?.end("kill");
    else this.process?.stop();
    return this.#ended;
  }

  async kill(): Promise<void> {
    this.process?.end("power loss");
  }

  async readFiles(): Promise<Files> {
    const { disk } = this.#pod;
    return new Map(disk.paths().map((path) => [path.slice(DATA_DIR.length + 1), disk.peek(path)]));
  }

  async replaceFiles(files: Files): Promise<void> {
    const disk = new MemoryDisk();
    for (const [name, content] of files) {
      const path = `${DATA_DIR}/${name}`;
      await disk.makeDirectory(path.slice(0, path.lastIndexOf("/")));
      await writeNewFile(disk, path, [content]);
    }
    this.#pod.disk = disk.crash((changes) => changes);
  }

  setCertificate(certificate: Certificate): void {
    const { network } = this.#site.stage;
    const { number: own } = this.#pod;
    this.hasBadCertificate = certificate !== "right";
    // The network counts the cuts of a link, so it stays cut while either certificate is bad.
    const change = this.hasBadCertificate ? "cut" : "mend";
    for (const other of this.#site.machines.filter((machine) => machine !== this)) {
      network[change](own, other.#pod.number);
      network[change](other.#pod.number, own);
    }
  }

  /** A member without --join does not tell its cluster a new peer URL by itself. */
  newAddress(): Advice | undefined {
    const { server, config } = this.process ?? {};
    if (server === undefined || config?.join !== undefined || !this.process?.describe().hasLeader) return undefined;
    const { url } = this.#pod;
    if (server.state.cluster.member(server.memberId)?.peerURLs.includes(url) !== false) return undefined;
    const run = async () => void (await this.call(() => server.membership.update(server.memberId, [url], AS_ROOT)));
    return { title: `${this.name} runs at a new peer address`, command: { text: `member update ${this.name}`, run } };
  }

  moveToNewAddress(): void {
    this.#pod.url = peerUrl(this.#pod.number, 1);
  }

  /** Returns undefined if the member does not serve, refuses the call, or does not answer in time. */
  async call<T>(work: (server: Server) => Promise<T>): Promise<T | undefined> {
    const server = this.process?.server;
    if (server === undefined) return undefined;
    try {
      return await Promise.race([work(server), this.#site.sleep(CALL_MS).then(() => undefined)]);
    } catch (error) {
      if (error instanceof ApiError) return undefined;
      throw error;
    }
  }

  put(key: string, value: string): Promise<number | undefined> {
    return this.call(async (server) => {
      const put = PutRequest.create({ key, value: Buffer.from(value) });
      return Number(((await server.propose({ put }, AS_ROOT)) as PutResponse).header?.revision);
    });
  }

  async sync(): Promise<boolean> {
    const deleteRange = DeleteRangeRequest.create({ key: "no key" });
    return (await this.call((server) => server.propose({ deleteRange }, AS_ROOT))) !== undefined;
  }

  read() {
    return this.call(async (server) => {
      await server.readBarrier(PATIENT);
      const { mvcc, cluster, auth } = server.state;
      const values = new Map<string, string>();
      mvcc.visit("\0", "\0", mvcc.currentRevision, (version) => {
        const { key, value } = decode(KeyValue, mvcc.value(version));
        values.set(key, Buffer.from(value).toString());
        return true;
      });
      return {
        clusterId: server.clusterId,
        revision: mvcc.currentRevision,
        values,
        members: cluster.members().map(({ name, role }) => (role === "voter" ? name : `${name} (learner)`)),
        isProtected: auth.isEnabled,
      };
    });
  }

  async saveSnapshot(): Promise<void> {
    const file = await must(this.process?.server, "a member that serves").openDatabase(PATIENT.signal);
    const pieces: Buffer[] = [];
    for (let piece = await file.next(); piece; piece = await file.next()) pieces.push(Buffer.from(piece.bytes));
    await file.close();
    this.#site.snapshot = Buffer.concat(pieces);
  }

  async enableAuthentication(): Promise<void> {
    const server = must(this.process?.server, "a member that serves");
    const root = { name: "root", password: "", hashedPassword: btoa("hash of root"), options: { noPassword: false } };
    await server.propose({ authUserAdd: root }, AS_ROOT);
    await server.propose({ authUserGrantRole: { user: "root", role: "root" } }, AS_ROOT);
    await server.propose({ authEnable: {} }, AS_ROOT);
  }

  async hasArchivedAll(): Promise<boolean> {
    const server = this.process?.server;
    return server !== undefined && server.status().leader === server.memberId && server.measure().archive?.lagMs === 0;
  }
}
