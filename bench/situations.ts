import { execFileSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { mkdirSync, mkdtempSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { provide, SHIPPED_NODE_VERSION } from "../scripts/install/tools.ts";
import { BUILD } from "../scripts/test/tiers.ts";
import { appendLine } from "../test/chaos/events.ts";
import { output } from "../test/chaos/network.ts";
import { root } from "../test/chaos/programs.ts";
import { type ClientKind, KINDS } from "../test/chaos/situations/clients/client.ts";
import { checkCpuShares } from "../test/chaos/situations/cpu-shares.ts";
import { FAULT_NAMES } from "../test/chaos/situations/faults.ts";
import { hasPassed, Judge, lineOf } from "../test/chaos/situations/judge.ts";
import { buildHelpers } from "../test/chaos/situations/runs.ts";
import { drawSituation, nameOf, parseSituation, type Situation } from "../test/chaos/situations/situation.ts";
import { quorate as quorateProgram } from "../test/support/cluster.ts";
import { exitCodeOf, inParallel, runProgram, UsageError, wholeNumber } from "../test/support/harness.ts";
import { machine } from "./machine.ts";
import { chosenParts } from "./peers/parts.ts";
import { JUDGEMENTS, type Judged, judgedIn, scoreOf, summaryOf } from "./situations/judged.ts";
import { save } from "./situations/save.ts";

const KIND_NAMES = Object.keys(KINDS) as ClientKind[];

const USAGE = `usage: node --import tsx bench/situations.ts [FLAG...]

Runs situations on Quorate and on etcd, and compares what the clients saw. test/chaos/README.md has the method.
Needs Go, Java, Maven, Python and Linux 5.19 with autogroups. Exits with 1 if a situation is wrong or invalid.

  --seeds LIST       draw the situations of these seeds
  --count N          draw N situations with fresh seeds
  --minutes N        begin no situation after N minutes; alone, it draws fresh seeds until then
  --situation TEXT   run this situation; the flag can be repeated. Only the fault is required:
                       members=1|3|5,fault=NAME,victims=leader|follower|two|two-followers|all,
                       lasts=2|4|10|good|flapping,ttl=SECONDS,timeout=SECONDS,balancer=service|nginx
  --quorate FILE     run this instead of QUORATE_BIN or bin/quorate
  --kinds LIST       the kinds of client (default: ${KIND_NAMES})
  --jobs N           runs at a time (default: 4)
  --out FOLDER       where the logs and the verdicts go (default: a new folder in chaos-runs/)
  --reuse FOLDER     use the results of etcd in this earlier output folder; alone, it repeats the situations of that folder
  --save             write the verdicts of the output folder into bench/results.md; with only --out, it runs nothing

The faults are: ${FAULT_NAMES.join(", ")}.`;

/** A run of a day draws fewer situations. */
const MOST_SITUATIONS = 10_000;

const readFlags = () =>
  parseArgs({
    options: {
      seeds: { type: "string" },
      count: { type: "string" },
      minutes: { type: "string" },
      situation: { type: "string", multiple: true },
      quorate: { type: "string" },
      kinds: { type: "string", default: `${KIND_NAMES}` },
      jobs: { type: "string", default: "4" },
      out: { type: "string" },
      reuse: { type: "string" },
      save: { type: "boolean" },
    },
  }).values;
type Flags = ReturnType<typeof readFlags>;

function situationsOf({ seeds, count, minutes, situation = [], reuse }: Flags): Situation[] {
  const fresh = (length: number): number[] => Array.from({ length }, () => randomInt(1_000_000_000));
  const drawn = count === undefined ? [] : fresh(wholeNumber("count", count));
  if (drawn.length > 0) console.error(`fresh seeds: ${drawn}`);
  const given = seeds?.split(",").map((seed) => wholeNumber("seeds", seed, 0)) ?? [];
  const named = [...situation.map(parseSituation), ...[...given, ...drawn].map(drawSituation)];
  if (named.length > 0) return [...new Map(named.map((each) => [nameOf(each), each])).values()];
  if (reuse !== undefined) return judgedIn(reuse).map((judged) => judged.situation);
  return minutes === undefined ? [] : fresh(MOST_SITUATIONS).map(drawSituation);
}

async function originOf(quorate: string | undefined, etcd: string): Promise<string> {
  const { commit, cpu, cores } = machine();
  const version = /Version: (\S+)/.exec(await output(etcd, "--version"))?.[1];
  return `Quorate ${quorate ?? commit ?? "unknown"} with Node ${SHIPPED_NODE_VERSION} and etcd ${version}, on ${cores} cores (${cpu})`;
}

function newFolder(): string {
  mkdirSync(join(root, "chaos-runs"), { recursive: true });
  return mkdtempSync(join(root, "chaos-runs", "situations-"));
}

async function judgeAll(waiting: Situation[], flags: Flags, interrupted: AbortSignal): Promise<string> {
  const kinds = [...chosenParts(flags.kinds.split(","), KIND_NAMES)];
  if (!kinds.some((kind) => KINDS[kind].hasHistory))
    throw new UsageError("--kinds needs a kind whose history can be checked");
  const jobs = wholeNumber("jobs", flags.jobs);
  const minutes = flags.minutes === undefined ? Infinity : wholeNumber("minutes", flags.minutes);
  checkCpuShares();
  provide(["ip", "nft", "nginx", "namespaces", "newest etcd", "shipped node"]);
  // The build has a code cache only for the Node that has made it. Without the cache, a member starts later than the one that ships.
  const [node, ...building] = BUILD.command;
  execFileSync(node, building, { cwd: root, stdio: "inherit" });
  const programs = {
    quorate: resolve(flags.quorate ?? quorateProgram),
    etcd: process.env["NEWEST_ETCD_BIN"] ?? "",
  };
  const origin = await originOf(flags.quorate, programs.etcd);
  const out = resolve(flags.out ?? newFolder());
  mkdirSync(out, { recursive: true });
  console.error(`the logs are in ${out}`);
  const reuse = flags.reuse === undefined ? undefined : resolve(flags.reuse);
  const judge = new Judge({ programs, kinds, jobs, out, reuse, helpers: await buildHelpers(kinds) }, interrupted);
  const endAt = Date.now() + minutes * 60_000;
  await inParallel(jobs, async () => {
    for (let situation = waiting.shift(); situation && Date.now() < endAt; situation = waiting.shift()) {
      const judged: Judged = { ...(await judge.judge(situation)), origin, kinds };
      appendLine(join(out, JUDGEMENTS), judged);
      console.error(lineOf(judged));
    }
  });
  return out;
}

await runProgram(USAGE, async (interrupted) => {
  const flags = readFlags();
  const situations = situationsOf(flags);
  const isOnlySaving = situations.length === 0 && flags.save === true;
  if (situations.length === 0 && !(isOnlySaving && flags.out)) throw new UsageError("no situation is named");
  const out = isOnlySaving ? (flags.out as string) : await judgeAll(situations, flags, interrupted);
  const all = judgedIn(out);
  if (flags.save) save(all);
  console.log(flags.save ? summaryOf(all) : scoreOf(all));
  return exitCodeOf(interrupted) ?? Number(!all.every(hasPassed));
});
