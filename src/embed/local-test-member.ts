import type { Disk } from "../../storage/disk/disk.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import type { Env } from "../platform/env.ts";
import type { Logger } from "../platform/logging/log.ts";
import type { Config } from "../server/config/config.ts";
import type { Member } from "../server/member/member.ts";
import { createNodeHost, type NodeHost } from "../server/node-host.ts";
import type { LocalNetwork } from "./local-network.ts";
import type { Majority, MemberState } from "./majority.ts";
import { RunningMember } from "./running-member.ts";
import { readProcessMetrics } from "./shared-metrics.ts";
import type { TestMember } from "./test-member.ts";

export interface TestMemberDeps {
  readonly network: LocalNetwork;
  readonly majority: Majority;
  readonly clock: Env;
  readonly log: Logger;
  readonly isInMemory: boolean;
}

interface Start {
  /** Resolves when the member serves clients. */
  serving: Promise<void>;
  isPending: boolean;
}

export class LocalTestMember implements TestMember, MemberState {
  readonly name: string;
  readonly endpoint: string;
  readonly #config: Config;
  readonly #deps: TestMemberDeps;
  readonly #peerUrl: string;
  #disk = new MemoryDisk();
  #running: RunningMember | undefined;
  /** Defined from `revive` until the member ends, so also before `#running` is set. */
  #start: Start | undefined;
  /** Resolves when the former lives have released their port and files. */
  #released: Promise<unknown> = Promise.resolve();
  #isRetired = false;
  #isIsolated = false;

  constructor(config: Config, deps: TestMemberDeps) {
    this.name = config.name;
    this.endpoint = config.advertiseClientUrls[0] ?? "";
    this.#peerUrl = config.advertisePeerUrls[0] ?? "";
    this.#config = config;
    this.#deps = deps;
    deps.majority.add(this);
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  get isPresent(): boolean {
    return this.#start !== undefined && !this.#isIsolated;
  }

  get isStarting(): boolean {
    return this.#start?.isPending === true;
  }

  get connected(): Member | undefined {
    return this.#isIsolated ? undefined : this.#running?.member;
  }

  /** Tries to become leader if there is none. */
  campaign(): void {
    if (this.connected?.server.status().leader === 0n) this.connected.campaign();
  }

  async kill(): Promise<void> {
    const [start, running] = [this.#start, this.#running];
    this.#start = undefined;
    this.#running = undefined;
    this.#released = Promise.allSettled([this.#released, running?.kill(), start?.serving]);
    await this.#released;
  }

  /** Kills the member for good. */
  async retire(): Promise<void> {
    this.#isRetired = true;
    await this.kill();
  }

  isolate(): void {
    this.#isIsolated = true;
    this.#deps.network.isolate(this.#peerUrl);
  }

  async revive(): Promise<void> {
    if (this.#isRetired) throw new Error(`${this.name} cannot be revived, because its cluster was stopped`);
    const { network, majority } = this.#deps;
    if (this.#isIsolated) network.rejoin(this.#peerUrl);
    this.#isIsolated = false;
    this.#start ??= this.#begin();
    const start = this.#start;
    while (start.isPending && this.#running?.member === undefined) await majority.pause();
    await majority.current();
    // Without a majority, the start continues until a later call has brought one back.
    if (!start.isPending || this.#start !== start) await start.serving;
  }

  #begin(): Start {
    const start: Start = { serving: Promise.resolve(), isPending: true };
    start.serving = this.#live(start).finally(() => {
      start.isPending = false;
    });
    start.serving.catch((error: unknown) => {
      if (this.#start !== start) return;
      this.#start = undefined;
      this.#deps.log.error({ error }, "the member could not start");
    });
    return start;
  }

  async #live(start: Start): Promise<void> {
    await this.#released;
    const host = await this.#createHost();
    if (this.#start !== start) {
      await host.close();
      throw new Error(`${this.name} was killed before it had started`);
    }
    const running = new RunningMember(this.#config, host);
    this.#running = running;
    void running.ended.then(() => {
      if (this.#running !== running) return;
      this.#running = undefined;
      if (!start.isPending) this.#start = undefined;
    });
    await running.start();
  }

  async #createHost(): Promise<NodeHost> {
    const { network, clock, log, isInMemory } = this.#deps;
    const host = await createNodeHost({ ...this.#config, listenPeerUrls: [] }, log, readProcessMetrics);
    // The locks of the last life are gone.
    this.#disk = this.#disk.restart();
    const disk: Disk = this.#disk;
    return {
      ...host,
      ...(isInMemory && {
        dataWatch: undefined,
        openEntryDeaths: undefined,
        checkNextStart: undefined,
        disk,
        openBackend: (directory, onFailure, isForRepair) =>
          openMemoryStore({ disk, directory, onFailure, isForRepair }),
      }),
      clock,
      resolveHost: async (name) => name,
      askPeer: (url, path, timeoutMs) => network.call(url, { method: "GET", path, timeoutMs }),
      createTransport: async (identity, callbacks) => network.open(identity, callbacks),
    };
  }
}
