/** The faults act from outside of a member, so they are the same for Quorate and etcd. */
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, renameSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { ChaosCluster } from "../cluster.ts";
import { now } from "../events.ts";
import { applyFilter, between, type Match, oneWay } from "../faults/partitions.ts";
import { KEYS } from "../history.ts";
import { output } from "../network.ts";
import type { SupervisedMember } from "../supervised-member.ts";
import { throttle } from "./peer-links.ts";
import { awaitReady, gatewayOf } from "./probes.ts";
import type { RunLog } from "./run-log.ts";

export interface Scene {
  readonly cluster: ChaosCluster;
  readonly log: RunLog;
  readonly victims: readonly SupervisedMember[];
  /** The members without a fault, in the order of their roles. */
  readonly others: readonly SupervisedMember[];
  /** A member without a fault if there is one. */
  readonly witness: SupervisedMember;
  readonly ms: number;
}

export interface Fault {
  readonly needsPeers?: boolean;
  /** The members run under bench/go/slowdisk, have small file systems, or have links of their own to their peers. */
  readonly needs?: "intercepted syncs" | "small disks" | "peer links";
  /** Applies the fault for `ms`, and undoes it. Returns whether it has taken effect. */
  strike(scene: Scene): Promise<boolean>;
}

const BURST = { writes: 16, randomBytes: 24_000 };
const CPU = { stoppedMs: 270, runningMs: 30 };

/** The fault has taken effect only if it has done so at every victim. */
function atEach(strike: (victim: SupervisedMember, scene: Scene) => Promise<boolean>): Fault["strike"] {
  return async (scene) => (await Promise.all(scene.victims.map((victim) => strike(victim, scene)))).every(Boolean);
}

/** The peers of a victim include the other victims. */
function dropping(matchesOf: (victim: SupervisedMember, peers: SupervisedMember[], scene: Scene) => Match[]): Fault {
  return {
    needsPeers: true,
    async strike(scene) {
      const peersOf = (victim: SupervisedMember) => scene.cluster.members.filter((member) => member !== victim);
      const matches = scene.victims.flatMap((victim) => matchesOf(victim, peersOf(victim), scene));
      return (await applyFilter({ matches }, () => sleep(scene.ms))) > 0;
    },
  };
}

const droppingIf = (test: string): Fault =>
  dropping((victim, peers) => between([victim], peers).map(([hook, condition]) => [hook, `${condition} ${test}`]));

function slowLink(rate: string, meanwhile?: (scene: Scene) => void): Fault {
  return {
    needsPeers: true,
    needs: "peer links",
    strike: (scene) =>
      throttle(scene.victims, rate, () => {
        meanwhile?.(scene);
        return sleep(scene.ms);
      }),
  };
}

/** The writes are only load, so their failures are logged and are no harm. */
function burst({ cluster, log, witness }: Scene): void {
  const gateway = gatewayOf(cluster, witness);
  for (let index = 0; index < BURST.writes; index++) {
    const value = randomBytes(BURST.randomBytes).toString("base64");
    gateway
      .call("kv/put", { key: btoa(`${KEYS.nemesis}burst/${index}`), value: btoa(value) })
      .catch((error) => log.note(`a write of the burst has failed: ${error}`));
  }
}

/** `delayOf` gets the time that is left of the fault. A sync that has begun to wait cannot be woken. */
function slowDisk(delayOf: (leftMs: number) => number): Fault {
  return {
    needs: "intercepted syncs",
    strike: atEach(async (victim, { cluster, ms }) => {
      const file = join(cluster.directory, `delay-${victim.pid}`);
      const logged = victim.log.length;
      for (const end = now() + ms; now() < end; await sleep(100)) {
        writeFileSync(`${file}.new`, `${Math.ceil(delayOf(end - now()))}ms`);
        renameSync(`${file}.new`, file);
      }
      rmSync(file);
      return victim.log.includes("nemesis: a sync is delayed", logged);
    }),
  };
}

/** Returns whether the kernel shows the process as stopped. */
async function pause(victim: SupervisedMember, ms: number): Promise<boolean> {
  victim.pause();
  await sleep(ms);
  const status = `/proc/${victim.pid}/status`;
  const isStopped = existsSync(status) && /^State:\s+T/m.test(readFileSync(status, "utf8"));
  victim.resume();
  return isStopped;
}

async function keepDown(victim: SupervisedMember, signal: "SIGKILL" | "SIGTERM", ms: number): Promise<boolean> {
  const wasRunning = await victim.hold(signal);
  await sleep(ms);
  victim.release();
  return wasRunning;
}

/** etcd needs about this long for the restart of a member. Both stores get the same pace, because each new leader extends all leases. */
const RESTART_INTERVAL_MS = 10_000;

const TABLE = {
  killed: { strike: atEach((victim, { ms }) => keepDown(victim, "SIGKILL", ms)) },
  paused: { strike: atEach((victim, { ms }) => pause(victim, ms)) },
  "little-cpu": {
    strike: atEach(async (victim, { ms }) => {
      let wasStopped = false;
      for (const end = now() + ms; now() < end; await sleep(CPU.runningMs)) {
        if (await pause(victim, CPU.stoppedMs)) wasStopped = true;
      }
      return wasStopped;
    }),
  },
  "rolling-restart": {
    needsPeers: true,
    async strike({ cluster, victims, ms }) {
      for (const victim of victims) {
        const turn = sleep(victim === victims.at(-1) ? 0 : RESTART_INTERVAL_MS);
        if (!(await keepDown(victim, "SIGTERM", ms))) return false;
        await Promise.all([awaitReady(cluster, victim), turn]);
      }
      return true;
    },
  },
  partition: dropping((victim, peers) => between([victim], peers)),
  "cannot-send": dropping((victim, peers) => [oneWay([victim], peers)]),
  "cannot-receive": dropping((victim, peers) => [oneWay(peers, [victim])]),
  // The second of the other members is a follower, whichever role the victim has.
  "one-peer": dropping((victim, _, { others }) => between([victim], others.slice(1, 2))),
  "large-packets": droppingIf("meta length gt 1400"),
  "packet-loss": droppingIf("numgen random mod 100 < 15"),
  "link-1mbit": slowLink("1mbit"),
  "link-100kbit": slowLink("100kbit"),
  burst: slowLink("1mbit", burst),
  "disk-hangs": slowDisk((leftMs) => Math.max(0, leftMs)),
  "disk-slow": slowDisk(() => 1_500),
  "disk-slower": slowDisk(() => 2_900),
  "disk-full": {
    needs: "small disks",
    strike: atEach(async ({ dataDir }, { ms }) => {
      const filler = join(dataDir, "filler");
      let wasFull = false;
      // The loop also takes the space that the member frees later, as another program's growing file would.
      for (const end = now() + ms; now() < end; await sleep(200)) {
        if (statfsSync(dataDir).bavail === 0) wasFull = true;
        else await output("sh", "-c", 'cat /dev/zero 2>&1 >>"$0" | grep -q "No space left"', filler);
      }
      rmSync(filler, { force: true });
      return wasFull;
    }),
  },
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof TABLE;
export const FAULTS: Readonly<Record<FaultName, Fault>> = TABLE;
/** The order decides which fault a seed draws. */
export const FAULT_NAMES = Object.keys(TABLE) as FaultName[];
