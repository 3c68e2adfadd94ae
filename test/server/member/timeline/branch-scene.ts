/** Three simulated machines with real members, which a test starts, partitions and rolls back. */
import { expect } from "vitest";
import { PutRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { must } from "../../../../raft/assert.ts";
import { PATIENT } from "../../../../src/api/call-limits.ts";
import { Process } from "../../../simulator/joining/process.ts";
import { createStage } from "../../../simulator/joining/run.ts";
import { drawSetup, type Setup } from "../../../simulator/joining/scene.ts";
import { type Stage, until } from "../../../simulator/joining/stage.ts";
import { peerUrl } from "../../../simulator/sim-network.ts";
import { World } from "../../../simulator/world.ts";
import { configOf } from "../lone-member.ts";

const HOSTS = [1, 2, 3];

export class Host {
  readonly number: number;
  /** Of the current process. */
  logged = "";
  isRemoved = false;
  readonly #stage: Stage;
  readonly #flags: readonly string[];

  constructor(stage: Stage, number: number, flags: readonly string[]) {
    this.number = number;
    this.#stage = stage;
    this.#flags = [
      `--name=m${number}`,
      "--data-dir=/data",
      `--initial-advertise-peer-urls=${peerUrl(number)}`,
      ...flags,
    ];
  }

  get pod() {
    return must(this.#stage.fleet.pods[this.number - 1], "a machine");
  }

  get server() {
    return must(this.pod.process?.server, `m${this.number} serves`);
  }

  get isLeader(): boolean {
    return this.server.status().leader === this.server.memberId;
  }

  start(...flags: string[]): void {
    this.logged = "";
    this.pod.process = new Process(this.#stage, this.pod, configOf(...this.#flags, ...flags), {
      onLogged: (_, message, fields) => {
        this.logged += `${message} ${JSON.stringify(fields)}\n`;
      },
      onFatal: (error) => {
        this.isRemoved = String(error).includes("exits after its removal");
        if (!this.isRemoved) this.#stage.fail("member", `m${this.number}: ${error}`);
      },
    });
  }

  kill(): void {
    this.pod.process?.end("kill");
  }

  /** Returns the function that kills the member, and sets its disk back to now. */
  copyDisk(): () => void {
    const copy = this.pod.disk.crash((changes) => changes);
    return () => {
      this.kill();
      this.pod.disk = copy;
    };
  }

  links(action: "cut" | "mend"): void {
    for (const other of HOSTS.filter((each) => each !== this.number)) {
      this.#stage.network[action](this.number, other);
      this.#stage.network[action](other, this.number);
    }
  }

  logs(text: string): Promise<void> {
    return until(this.#stage, `m${this.number} logs "${text}"`, () => this.logged.includes(text));
  }

  serves(): Promise<void> {
    const read = () =>
      this.pod.process?.server?.readBarrier(PATIENT).then(
        () => true,
        () => false,
      ) ?? false;
    return until(this.#stage, `m${this.number} serves`, read);
  }

  async put(prefix: string, count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      await this.server.propose(
        { put: PutRequest.create({ key: `${prefix}${i}`, value: Buffer.alloc(500) }) },
        PATIENT,
      );
    }
  }

  count(prefix: string): number {
    const { mvcc } = this.server.state;
    return Array.from({ length: 1_000 }, (_, i) => mvcc.get(`${prefix}${i}`, mvcc.currentRevision)).filter(Boolean)
      .length;
  }
}

export const INITIAL_MEMBERS = `--initial-cluster=${HOSTS.map((host) => `m${host}=${peerUrl(host)}`)}`;
export type Hosts = [Host, Host, Host];

export function play(flags: readonly string[], script: (hosts: Hosts, stage: Stage) => Promise<void>) {
  return playOnStage({}, (stage) => {
    const hosts = HOSTS.map((number) => new Host(stage, number, ["--wal-segment-bytes=65536", ...flags])) as Hosts;
    return script(hosts, stage);
  });
}

/** Runs the script without random faults, and without clients. */
export async function playOnStage(setup: Partial<Setup>, script: (stage: Stage) => Promise<void>) {
  let outcome: unknown;
  const end = (result: unknown): void => {
    outcome ??= result;
    world.finish();
  };
  const world: World = new World((_, error) => end(error));
  const stage = createStage("1", { ...drawSetup("1"), faults: [], ...setup }, world, (_, message) => end(message));
  world.schedule(undefined, 0, "begin", () => void script(stage).then(() => end("done"), end));
  await world.run();
  if (outcome instanceof Error) throw outcome;
  expect(outcome).toBe("done");
}
