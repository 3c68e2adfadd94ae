/** The process of one run. It is the first of its namespace, so the members and clients end with it. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { sum } from "../../simulator/collections.ts";
import { eventsOf, now } from "../events.ts";
import { appendHistory } from "../history.ts";
import { FAULTS } from "./faults.ts";
import { goodCallsOf, type Harms, harmsOf, secondsOf, type Times } from "./harms.ts";
import { becomes } from "./patience.ts";
import { headerAt } from "./probes.ts";
import type { RunResult, RunSettings } from "./runs.ts";
import { type Stage, setUp } from "./set-up.ts";
import { scheduleOf } from "./situation.ts";
import type { User } from "./user.ts";
import { entriesOf, violationsOf } from "./violations.ts";

/** The observation ends this long after the fault, unless all users have recovered before. */
const RECOVERY_MS = 20_000;
/** A quiet watch is lost if it does not deliver an event in this time, after the users have recovered. */
const QUIET_MS = 5_000;
/** A user has recovered after this many successful calls in a row. */
const GOOD_CALLS = 4;
/** The machine is too busy for a measurement if this process pauses for so long. */
const STALL_MS = 1_500;

const settings: RunSettings = JSON.parse(process.argv[2] ?? "");
const { directory, situation, kinds } = settings;

/** Returns whether a strike has taken effect. */
async function strike({ log, scene }: Stage): Promise<boolean> {
  const { count, faultMs, calmMs } = scheduleOf(situation);
  let hasEffect = false;
  for (let number = 0; number < count; number++) {
    if (number > 0) await sleep(calmMs);
    log.note(`the fault ${situation.fault} begins`);
    if (await FAULTS[situation.fault].strike({ ...scene, ms: faultMs })) hasEffect = true;
    log.note("the fault ends");
  }
  return hasEffect;
}

/** Waits for the users, and reports the watches that stay silent as lost. */
async function awaitUsers({ cluster, users, watchers, witness, scene }: Stage, calmAt: number): Promise<void> {
  const calmRevision = Number((await headerAt(cluster, scene.witness)).revision);
  const isSilent = ({ changes, losses }: User): boolean =>
    !losses.has("busy watch") && (changes.at(-1)?.kv.modRevision ?? 0) <= calmRevision;
  const isServed = ({ calls }: User): boolean => goodCallsOf(calls, calmAt).length >= GOOD_CALLS;
  await becomes(() => users.every(isServed) && !watchers.some(isSilent), calmAt + RECOVERY_MS - now());
  await witness.writeQuietKeys("last");
  const isDeaf = ({ quietValue, losses }: User): boolean => !losses.has("quiet watch") && quietValue !== "last";
  await becomes(() => !watchers.some(isDeaf), QUIET_MS);
  for (const user of watchers.filter(isSilent)) user.onLoss("busy watch", "it is silent after the fault");
  for (const user of watchers.filter(isDeaf)) user.onLoss("quiet watch", "it has not delivered the last write");
}

function writeFailures(users: readonly User[], { faultAt }: Times): void {
  const failures = users.flatMap(({ name, calls, losses }) => [
    ...calls.flatMap(({ request, outcome, from, until }) =>
      outcome.kind === "ok"
        ? []
        : { at: from, text: `${name}: ${request.kind} failed after ${secondsOf(until - from)} s: ${outcome.reason}` },
    ),
    ...[...losses].map(([what, { reason, at }]) => ({ at, text: `${name}: lost its ${what}: ${reason}` })),
  ]);
  const lines = failures
    .sort((a, b) => a.at - b.at)
    .map(({ at, text }) => `${secondsOf(at - faultAt).toFixed(1)} s ${text.replaceAll("\n", " ")}\n`);
  writeFileSync(join(directory, "failures.log"), lines.join(""));
}

async function problemsOf({ watchers, witness, scene }: Stage): Promise<string[]> {
  const observed = [
    ...watchers.map(({ name, key, calls, changes }) => ({ name, key, calls, changes: [...changes] })),
    { name: "harness", key: "", calls: witness.calls, changes: [] },
  ];
  await witness.readJournal();
  appendHistory(directory, "all", entriesOf(observed, witness.journal));
  // A member may exit if its disk fails.
  const mayExit = (text: string): boolean =>
    situation.fault.startsWith("disk") && scene.victims.some(({ name }) => text.startsWith(name));
  const crashes = eventsOf(directory).flatMap((event) => (event.kind === "problem" ? event.text : []));
  return [...violationsOf(observed, witness.journal), ...crashes.filter((text) => !mayExit(text))];
}

/** The CPU time of all processes in the namespace and of their ended children, by the name of the program. */
function cpuSecondsByProgram(): Map<string, number> {
  const seconds = new Map<string, number>();
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    const [, name = "", rest = ""] = /\((.*)\) (.*)/.exec(readFileSync(`/proc/${pid}/stat`, "utf8")) ?? [];
    seconds.set(`${name} ${pid}`, sum(rest.split(" ").slice(11, 15).map(Number)) / 100);
  }
  return seconds;
}

async function measure(stage: Stage): Promise<RunResult> {
  const { log, users, watchers, witness } = stage;
  const stalls = monitorEventLoopDelay({ resolution: 100 });
  stalls.enable();
  const faultAt = now();
  log.faultAt = faultAt;
  const hasEffect = await strike(stage);
  const calmAt = now();
  await Promise.all([
    awaitUsers(stage, calmAt),
    ...watchers.map((user) => witness.awaitRenewal(user, calmAt + RECOVERY_MS)),
    becomes(() => witness.deadLeaseEndedAt !== undefined, RECOVERY_MS),
  ]);
  const times = { faultAt, calmAt, endAt: now() };
  const stallMs = stalls.max / 1e6;
  log.note(`the observation ends. The longest pause of the harness was ${Math.round(stallMs)} ms`);
  const connections = await stage.connections();
  await Promise.all([witness.stop(), ...users.map((user) => user.stop())]);
  writeFailures(users, times);
  const harms = Object.fromEntries<Harms>([
    ...users.map((user) => [user.name, harmsOf(user, times)] as const),
    ...kinds.map((kind, index) => [kind, { connections: connections[index] as number }] as const),
    ["dead lease", { lifetime: secondsOf((witness.deadLeaseEndedAt ?? times.endAt) - faultAt) }],
  ]);
  const problems = await problemsOf(stage);
  const cpu = [...cpuSecondsByProgram()].filter(([, seconds]) => seconds > 0);
  const total = sum(cpu.map(([, seconds]) => seconds)).toFixed(1);
  log.note(`the run took ${process.uptime().toFixed(1)} s, and ${total} s of CPU: ${cpu.join("; ")}`);
  if (problems.length > 0) return { kind: "measured", harms, problems };
  if (!hasEffect) return { kind: "invalid", reason: "the fault has not taken effect" };
  if (stallMs > STALL_MS) return { kind: "invalid", reason: `the harness stalled for ${secondsOf(stallMs)} s` };
  return { kind: "measured", harms, problems };
}

function finish(result: RunResult): never {
  writeFileSync(join(directory, "result.json"), JSON.stringify(result));
  process.exit(0);
}

let isSetUp = false;
process.stdin.resume().on("end", () => process.exit(1));
// This also gets the errors of the steps below, and the death of a client's driver.
process.on("uncaughtException", (error) => {
  console.error(error);
  if (isSetUp) finish({ kind: "broken", reason: `the run broke off after the fault had begun: ${error}` });
  finish({ kind: "invalid", reason: `the set-up has failed: ${error}` });
});
const stage = await setUp(settings);
// Calls that the set-up has delayed must not count as harm of the fault.
await Promise.all(stage.users.map((user) => user.settle()));
await stage.witness.grantDeadLease();
isSetUp = true;
finish(await measure(stage));
