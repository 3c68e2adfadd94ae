/** Faults of processes and their clocks. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { now } from "../events.ts";
import { output } from "../network.ts";
import type { SupervisedMember } from "../supervised-member.ts";
import { type Effect, effectOn, type Faults, majorityOf, ordered, type Scene } from "./fault.ts";

const DAY_MS = 86_400_000;

async function restart(
  { random, wait }: Scene,
  members: readonly SupervisedMember[],
  signal: "SIGKILL" | "SIGTERM" = "SIGKILL",
): Promise<Effect | undefined> {
  const wasRunning = await Promise.all(members.map((member) => member.hold(signal)));
  const longestMs = members.length === 1 ? 6_000 : 1_500;
  await Promise.all(members.map((member) => wait(random.logReal(20, longestMs)).then(() => member.release())));
  return effectOn(members.filter((_, index) => wasRunning[index]));
}

async function pause(member: SupervisedMember, during: () => Promise<void>): Promise<boolean> {
  const wasRunning = member.pause();
  await during();
  member.resume();
  return wasRunning;
}

/** Returns false if the process has ended. */
async function limitFiles(member: SupervisedMember, pid: number, limit: string): Promise<boolean> {
  try {
    await output("prlimit", `--pid=${pid}`, `--nofile=${limit}:`);
    return true;
  } catch (error) {
    if (member.pid === pid && !String(error).includes("No such process")) throw error;
    return false;
  }
}

export const processFaults: Faults = {
  "kill-one": { run: (scene) => restart(scene, [scene.random.pick(scene.cluster.members)]) },
  "kill-leader": { run: (scene) => restart(scene, [scene.cluster.leader]) },
  "kill-majority": { run: (scene) => restart(scene, majorityOf(scene)) },
  "kill-all": { run: (scene) => restart(scene, scene.cluster.members) },
  "orderly-restart": { run: (scene) => restart(scene, [scene.victim], "SIGTERM") },
  pause: {
    async run({ victim, random, wait }) {
      const wasRunning = await pause(victim, () => wait(random.logReal(500, 30_000)));
      return effectOn(wasRunning ? [victim] : [], "SIGSTOP");
    },
  },
  "starved-processor": {
    async run({ victim, random, last }) {
      const percent = random.between(3, 20);
      let isOver = false;
      let wasRunning = false;
      void last().then(() => (isOver = true));
      while (!isOver) {
        wasRunning = (await pause(victim, () => sleep(2 * (100 - percent)))) || wasRunning;
        await sleep(2 * percent);
      }
      return effectOn(wasRunning ? [victim] : [], `runs ${percent} % of the time`);
    },
  },
  "blocked-loop": {
    needs: ["test build"],
    async run({ victim, random, last }) {
      const ms = Math.round(random.logReal(100, 2_000));
      const order = { kind: "blocked-loop", ms, freeMs: random.between(5, 200) } as const;
      return effectOn(await ordered([victim], order, last), `${ms} ms at a time`);
    },
  },
  "no-descriptors": {
    needs: ["prlimit"],
    async run({ victim, random, wait, cluster }) {
      const { pid } = victim;
      // Node raises its limit while it starts.
      if (pid === undefined || !(await cluster.operator.call(victim, "maintenance/status"))) return undefined;
      const usual = /open files +(\S+)/.exec(readFileSync("/proc/self/limits", "utf8"))?.[1] ?? "1024";
      const until = now() + random.logReal(500, 6_000);
      // A member ends if its storage cannot open a file.
      victim.excuse(until - now() + 5_000);
      if (victim.pid !== pid || !(await limitFiles(victim, pid, "3"))) return undefined;
      await wait(until - now());
      if (victim.pid === pid) await limitFiles(victim, pid, usual);
      return effectOn([victim], "can open no file and no connection");
    },
  },
  "clock-jump": {
    needs: ["test build"],
    async run({ victim, random, last }) {
      const ms = Math.round(random.logReal(1_000, 400 * DAY_MS)) * random.pick([-1, 1]);
      return effectOn(await ordered([victim], { kind: "wall-clock", ms }, last), `wall clock by ${ms} ms`);
    },
  },
  "clock-leap": {
    needs: ["test build"],
    async run({ cluster, random, wait }) {
      // Leases are only as exact as the monotonic clock of the leader.
      const follower = random.pick(cluster.others(cluster.leader));
      if ((await cluster.operator.revisionAt(follower)) === undefined || follower === cluster.leader) return undefined;
      const ms = Math.round(random.logReal(1_000, 600_000));
      const leapt = await ordered([follower], { kind: "clock-leap", ms }, () => wait(300));
      return effectOn(leapt, `monotonic clock by ${ms} ms`);
    },
  },
};
