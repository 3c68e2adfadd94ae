/**
 * Measures what depends on the size of the store, with one member of each program in turn, and prints medians. Needs Linux and
 * etcdctl. Values cannot be compressed, and the keys are not written in their order. The part `large-values` has 4 GB in values of
 * 10 KB, the others have values of 256 bytes.
 *
 * usage: node --import tsx bench/large-store.ts [--rounds 3] [--keys N] [--only quorate] [--versus DIR] [PART...]
 */
import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs, promisify } from "node:util";
import { encode } from "../proto/codec.ts";
import * as pb from "../proto/generated/etcdserverpb.ts";
import { rpcs } from "../proto/generated/services.ts";
import { ApiClient } from "../test/support/client.ts";
import { type MemberProcess, memberAt, quorate } from "../test/support/cluster.ts";
import { etcdBinary } from "../test/support/etcdctl.ts";
import { freePorts } from "../test/support/ports.ts";
import { closeAll } from "./begin-load.ts";
import { call } from "./call.ts";
import { startLoop, told } from "./closed-loop.ts";
import { median } from "./judge.ts";
import { openRaw } from "./lane.ts";
import { machine } from "./machine.ts";
import type { Meter } from "./meter.ts";
import { cpuMicroseconds, residentBytes } from "./process-costs.ts";
import { questionsOf, type Shape } from "./questions.ts";
import { keyOf, valueFor } from "./values.ts";
import { CALL_KEYS, VALUE_BYTES } from "./workloads.ts";

const FLAGS = ["--quota-backend-bytes=17179869184", "--snapshot-count=5000"];
const SLOW_MS = 180_000;
const PUT_PAUSE_MS = 250;
/** A transaction has up to this many puts and bytes. With fewer entries than --snapshot-count, etcd would read them all at its start. */
const [TXN_PUTS, TXN_BYTES] = [100, 100_000];
/** The members are filled in turns of alternating order, because the speed of a machine changes within a minute. */
const FILL_TURNS = 10;
const LARGE_VALUE_BYTES = 10_000;
/** A prime, so that its multiples reach each key once. */
const STRIDE = 7_368_787;

interface Subject {
  readonly member: MemberProcess;
  readonly directory: string;
  readonly keys: number;
  note(what: string, figure: number): void;
}

async function newMember(
  directory: string,
  binary: string,
  name: string,
  first?: MemberProcess,
): Promise<MemberProcess> {
  const [client, peer] = (await freePorts(2)) as [number, number];
  const initial = `${first ? `${first.name}=${first.peerUrl},` : ""}${name}=http://127.0.0.1:${peer}`;
  const flags = [...FLAGS, `--initial-cluster-state=${first ? "existing" : "new"}`];
  return memberAt(directory, { name, client, peer }, initial, flags, binary);
}

/** Puts one of FILL_TURNS parts of the keys. */
async function fill({ member: { endpoint }, keys }: Subject, turn: number, valueBytes: number): Promise<void> {
  const connection = await openRaw(endpoint);
  const put = (number: number): pb.RequestOp => {
    const index = (number * STRIDE) % keys;
    const value = pb.PutRequest.create({ key: keyOf(index), value: valueFor(index, number, valueBytes) });
    return { request: { kind: "requestPut", value } };
  };
  let next = Math.floor((keys * turn) / FILL_TURNS);
  const end = Math.floor((keys * (turn + 1)) / FILL_TURNS);
  const client = async (): Promise<void> => {
    while (next < end) {
      const success = Array.from({ length: Math.min(TXN_PUTS, TXN_BYTES / valueBytes, end - next) }, () => put(next++));
      await call(connection, rpcs.KVTxn.path, encode(pb.TxnRequest, pb.TxnRequest.create({ success })));
    }
  };
  await Promise.all(Array.from({ length: 8 }, client)).finally(() => connection.close());
}

/** Runs `work` beside a load, which is measured after its warm-up. */
async function beside(
  { member }: Subject,
  { clients, pauseMs = 0, ...shape }: Omit<Shape, "valueBytes"> & { clients: number; pauseMs?: number },
  work: (meter: Meter) => Promise<unknown>,
): Promise<{ readonly p99Ms: number; readonly perSecond: number }> {
  const lanes = await Promise.all(Array.from({ length: Math.min(clients, 10) }, () => openRaw(member.endpoint)));
  const ask = questionsOf({ ...shape, valueBytes: VALUE_BYTES }, 0);
  const loop = startLoop({ lanes, clientsPerLane: clients / lanes.length, ask, pauseMs });
  try {
    await sleep(2_000);
    loop.meter.begin();
    const startedAt = performance.now();
    await work(loop.meter);
    if (loop.meter.faultCount > 0) throw new Error(told(loop.meter));
    const { latency } = loop.meter;
    return {
      p99Ms: latency.quantile(0.99) / 1_000,
      perSecond: (1_000 * latency.count) / (performance.now() - startedAt),
    };
  } finally {
    await loop.stop();
    closeAll(lanes);
  }
}

async function timed(subject: Subject, what: string, work: () => Promise<unknown>): Promise<void> {
  const cpu = (): number => (cpuMicroseconds(subject.member.pid) ?? 0) / 1e6;
  const [startedAt, cpuBefore] = [performance.now(), cpu()];
  await work();
  subject.note(`${what}, s`, (performance.now() - startedAt) / 1_000);
  subject.note(`${what}, s of the member's processor`, cpu() - cpuBefore);
}

async function fillAll(subjects: readonly Subject[], valueBytes: number): Promise<void> {
  const totalMs = new Map<Subject, number>();
  for (let turn = 0; turn < FILL_TURNS; turn++) {
    process.stderr.write(`putting the keys, part ${turn + 1} of ${FILL_TURNS}\n`);
    for (const subject of turn % 2 === 0 ? subjects : subjects.toReversed()) {
      const startedAt = performance.now();
      await fill(subject, turn, valueBytes);
      totalMs.set(subject, (totalMs.get(subject) ?? 0) + performance.now() - startedAt);
    }
  }
  for (const [subject, ms] of totalMs) subject.note("writing them, once, s", ms / 1_000);
}

function etcdctl({ endpoint }: MemberProcess, ...words: string[]): Promise<unknown> {
  return promisify(execFile)("etcdctl", [`--endpoints=${endpoint}`, "--command-timeout=10m", ...words]);
}

const hashKv = ({ member }: Subject): Promise<unknown> => etcdctl(member, "endpoint", "hashkv");
const backupOf = ({ directory }: Subject): string => join(directory, "backup.db");
const backUp = (subject: Subject): Promise<unknown> => etcdctl(subject.member, "snapshot", "save", backupOf(subject));

/** After a snapshot, etcd 3.7 refuses its own first request until another entry arrives, so the cluster must not be idle. */
async function readyBesidePuts(learner: MemberProcess, client: ApiClient): Promise<void> {
  const ready = learner.ready(SLOW_MS).then(() => true);
  while (!(await Promise.race([ready, sleep(PUT_PAUSE_MS, false)]))) await client.put("tick", "", {}, SLOW_MS);
}

/** Resolves when a new learner has all keys. */
async function addMember(
  { member, directory, keys }: Subject,
  around: (work: () => Promise<void>) => Promise<unknown>,
) {
  const learner = await newMember(directory, member.binary, "learner", member);
  const [client, itsClient] = [new ApiClient(member.endpoint), new ApiClient(learner.endpoint)];
  const added = await client.unary(rpcs.ClusterMemberAdd, { peerURLs: [learner.peerUrl], isLearner: true });
  try {
    await around(async () => {
      learner.start();
      await readyBesidePuts(learner, client);
    });
    if ((await itsClient.get(keyOf(keys - 1), { serializable: true })) === undefined)
      throw new Error("the learner lacks a key");
  } finally {
    await learner.kill();
    await client.unary(rpcs.ClusterMemberRemove, { ID: added.member?.ID ?? 0n });
    for (const one of [client, itsClient]) one.close();
    await rm(learner.dataDir, { recursive: true, force: true });
  }
}

async function copy(subject: Subject): Promise<void> {
  await timed(subject, "hashkv", () => hashKv(subject));
  await timed(subject, "snapshot save", () => backUp(subject));
  await rm(backupOf(subject));
  await addMember(subject, (work) => timed(subject, "a new member until it serves", work));
}

async function readAll(subject: Subject): Promise<void> {
  await copy(subject);
  const p99 = async (what: string, work: () => Promise<unknown>): Promise<void> =>
    subject.note(
      `p99 of puts ${what}, ms`,
      (await beside(subject, { kind: "put", keys: CALL_KEYS, clients: 1 }, work)).p99Ms,
    );
  await p99("as usual", () => sleep(3_000));
  await p99("during hashkv", () => hashKv(subject));
  await p99("during snapshot save", () => backUp(subject));
  await addMember(subject, (work) => p99("while a member joins", work));
}

async function backUpUnderLoad(subject: Subject): Promise<void> {
  const load = { kind: "put", keys: CALL_KEYS, clients: 500, pauseMs: 10 } as const;
  const { perSecond } = await beside(subject, load, () =>
    timed(subject, "snapshot save under load", () => backUp(subject)),
  );
  subject.note("puts per second meanwhile", perSecond);
}

/** Needs no privileges, and leaves the programs in the cache. */
async function dropFromPageCache(directory: string): Promise<void> {
  const drop = ["dd", "of={}", "oflag=nocache", "conv=notrunc,fdatasync", "count=0", "status=none"];
  await promisify(execFile)("find", [directory, "-type", "f", "-exec", ...drop, ";"]);
}

async function restart({ member, note }: Subject): Promise<void> {
  for (const how of ["SIGKILL", "SIGTERM", "SIGKILL with a cold page cache"]) {
    await member.kill(how === "SIGTERM" ? how : "SIGKILL");
    if (how.includes("cold")) await dropFromPageCache(member.dataDir);
    const startedAt = performance.now();
    member.start();
    await member.ready(SLOW_MS);
    note(`start after ${how}, s`, (performance.now() - startedAt) / 1_000);
  }
  note("resident memory after a start, MiB", (residentBytes(member.pid) ?? 0) / 2 ** 20);
}

async function read(subject: Subject): Promise<void> {
  for (const keys of [CALL_KEYS, subject.keys]) {
    const load = { kind: "range", keys, serializable: true, clients: 1_000 } as const;
    subject.note(`reads of ${keys} keys per second`, (await beside(subject, load, () => sleep(4_000))).perSecond);
  }
}

const PARTS: Record<string, readonly [keys: number, round: (subject: Subject) => Promise<void>, valueBytes?: number]> =
  {
    "large-values": [400_000, (subject) => restart(subject).then(() => copy(subject)), LARGE_VALUE_BYTES],
    copies: [300_000, copy],
    "read-all": [1_000_000, readAll],
    "backup-under-load": [1_000_000, backUpUnderLoad],
    start: [5_000_000, restart],
    reads: [10_000_000, read],
  };

const text = { type: "string" } as const;
const { values, positionals } = parseArgs({
  options: { rounds: { ...text, default: "3" }, keys: text, only: text, versus: text },
  allowPositionals: true,
});
const versus = values.versus && { [values.versus]: join(values.versus, "bin", "quorate") };
const programs = Object.entries({ quorate, etcd: etcdBinary, ...versus }).filter(
  ([name]) => values.only === undefined || name === values.only || name === values.versus,
);

/** The members take turns. Those that wait are idle. */
async function runPart(name: string): Promise<void> {
  const part = PARTS[name];
  if (part === undefined) throw new Error(`there is no part ${name}, only ${Object.keys(PARTS).join(", ")}`);
  const keys = Number(values.keys ?? part[0]);
  const figures = new Map<string, number[][]>();
  const subjects: Subject[] = [];
  try {
    for (const [column, [program, binary]] of programs.entries()) {
      const directory = await mkdtemp(join(tmpdir(), "quorate-bench-"));
      const member = await newMember(directory, binary, "first");
      const note = (what: string, figure: number): void => {
        figures.set(what, figures.get(what) ?? programs.map(() => []));
        figures.get(what)?.[column]?.push(figure);
        process.stderr.write(`${program}: ${what}: ${figure.toFixed(2)}\n`);
      };
      const subject = { member, directory, keys, note };
      subjects.push(subject);
      member.start();
      await member.ready();
    }
    await fillAll(subjects, part[2] ?? VALUE_BYTES);
    for (let round = 0; round < Number(values.rounds); round++) for (const subject of subjects) await part[1](subject);
  } finally {
    for (const { member, directory } of subjects) await member.kill().then(() => rm(directory, { recursive: true }));
  }
  const shown = (all: number[]): string => (median(all) ?? 0).toLocaleString("en", { maximumSignificantDigits: 3 });
  for (const [what, columns] of figures) console.log(`| ${keys} | ${what} | ${columns.map(shown).join(" | ")} |`);
}

const { cpu, cores, node, etcd, load } = machine(tmpdir());
console.log(`${cpu}, ${cores} cores, load ${load.toFixed(1)}, Node ${node}, etcd ${etcd}, ${values.rounds} rounds\n`);
console.log(`| Keys | | ${programs.map(([name]) => name).join(" | ")} |\n|---|---|${"---|".repeat(programs.length)}`);
for (const name of positionals.length > 0 ? positionals : Object.keys(PARTS)) await runPart(name);
