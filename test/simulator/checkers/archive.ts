/**
 * Checks what members send to the archive, and restores it at the end of a run:
 *
 * - Each shipped entry is committed.
 * - Each object continues what the archive has, except for a base that records a gap. A gap needs a log that was cut, or a failed
 *   verification.
 * - A branch begins only if neither the leader's log nor the last writer can say whose the archive is.
 * - Pruning leaves what a point in time within the retention needs.
 * - The newest state is that of the members. Each revision has the keys of the model, and each time a state of that second.
 */
import { decode } from "../../../proto/codec.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { createProgress } from "../../../src/platform/logging/progress.ts";
import {
  type Catalog,
  NEWEST,
  NoPointInTimeError,
  type PointInTime,
  readCatalogs,
} from "../../../src/server/archive/catalog.ts";
import { REGISTER } from "../../../src/server/archive/lineage.ts";
import { LogReader } from "../../../src/server/archive/log-object.ts";
import { CLOCK_TOLERANCE_MS } from "../../../src/server/archive/marks.ts";
import { basesOf, logsOf, type Point } from "../../../src/server/archive/objects.ts";
import { readOverview } from "../../../src/server/archive/overview.ts";
import { byAnyRoute, replay } from "../../../src/server/archive/replay.ts";
import type { Config } from "../../../src/server/config/config.ts";
import type { StateMachine } from "../../../src/server/state/machine.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { openMemoryStore } from "../../../storage/store/memory-store.ts";
import type { Counter } from "../collections.ts";
import type { Life } from "../member-life.ts";
import { type ArchiveEvents, isObject, MemoryArchive, SimArchive, timelineAt } from "../sim-archive.ts";
import { type Clock, wallClockOf } from "../sim-env.ts";
import type { Simulation } from "../simulation.ts";
import { logEntryOf } from "../wire.ts";
import { buildTruth } from "./truth.ts";

const RESTORED_POINTS = 3;
/** One second, the error of the machines' clocks, and the time that a member may need to apply an entry. */
const TIME_ERROR_MS = 2_500;
/** The largest error with which a member adopts the time of a peer. */
const PEER_CLOCK_ERROR_MS = CLOCK_TOLERANCE_MS / 3;

/** Under other faults, the member that ships an entry may have applied it much later than the first one. */
const PROMPT: ReadonlySet<string> = new Set([
  "duplicate",
  "clientLinks",
  "kill",
  "stop",
  "defragment",
  "lastTransfer",
  "secondFault",
]);

type Deps = Pick<Simulation, "plan" | "world" | "history" | "random" | "counts"> & {
  readonly clocks: () => readonly Clock[];
};

export class ArchiveChecker {
  readonly archive: SimArchive;
  readonly #deps: Deps;
  readonly #checked: Counter;
  /** The sender of each base and log object. */
  readonly #sent = new Map<string, Life>();
  /** The simulated time at which each of these objects was first sent. */
  readonly #sentAt = new Map<string, number>();
  #hasBranched = false;
  /** The indexes that these objects can restore. */
  #reached = 0;

  constructor(deps: Deps, checked: Counter) {
    this.archive = new SimArchive(deps);
    this.#deps = deps;
    this.#checked = checked;
  }

  #report(message: string): void {
    this.#deps.history.report("archive", message);
  }

  eventsOf(life: Life): ArchiveEvents {
    return { onPut: (path, bytes) => this.#put(life, path, bytes), onRemove: (path) => this.#removed(life, path) };
  }

  async #put(life: Life, path: string, bytes: Buffer): Promise<void> {
    const { history, world } = this.#deps;
    if (path.startsWith(REGISTER) && bytes.includes('"branched"')) await this.#checkBranch(life);
    if (!isObject(path)) return;
    const alone = new MemoryArchive();
    alone.objects.set(path, bytes);
    const id = timelineAt(path);
    const [base] = await basesOf(alone, id);
    const { value: log } = await logsOf(alone, id).next();
    const isFirst = (await basesOf(this.archive.stored, id)).length === 0 || this.#sent.size === 0;
    this.#sent.set(path, life);
    if (!this.#sentAt.has(path)) this.#sentAt.set(path, world.now);
    const point = (base ?? log) as Point;
    const first = log ? log.first : point.index + 1;
    if (first > this.#reached + 1 && !base?.followsGap && !(base && isFirst)) {
      this.#report(`${life.name} sends ${path}, but the archive ends at entry ${this.#reached}`);
    }
    if (base?.followsGap) this.#checkGap(life, path);
    this.#reached = Math.max(this.#reached, point.index);
    if (!log) return;
    const reader = new LogReader(log, alone.get(path));
    await reader.header();
    for await (const entries of reader.blocks()) {
      for (const { index, term, hash } of entries.map(logEntryOf)) {
        const committed = history.log[index]?.entry;
        if (committed?.term !== term || committed.hash !== hash)
          this.#report(`${life.name} ships entry ${index}, which is not committed`);
      }
      this.#checked.add("archive: entries", entries.length);
    }
  }

  async #checkBranch(life: Life): Promise<void> {
    const { plan, counts } = this.#deps;
    const mayBeDamaged = plan.faults.includes("logRot") || plan.faults.includes("logDamage");
    for (const { last } of (await readOverview(this.archive.stored)).tips) {
      const isInLog = !mayBeDamaged && last.fingerprint !== 0 && (life.booted?.wal.firstIndex ?? 0) < last.index;
      const sender = last.seal && this.#sent.get(last.path);
      const answers = sender?.dead === false && !plan.membership && plan.faults.every((fault) => PROMPT.has(fault));
      if (isInLog || sender === life || answers) this.#report(`${life.name} branches from its own ${last.path}`);
    }
    this.#hasBranched = true;
    counts.add("archive: branch");
  }

  #checkGap({ name, booted, member }: Life, path: string): void {
    const { faults, keepSegments } = this.#deps.plan;
    const mayLack =
      (booted?.wal.firstIndex ?? 0) > 1 ||
      keepSegments > 0 ||
      faults.includes("logRot") ||
      faults.includes("logDamage");
    const hasFailed = member?.server.measure().archive?.problems.has("verification");
    if (!mayLack && !hasFailed) this.#report(`${name} has its whole log, and sends ${path}`);
    this.#deps.counts.add("archive: gap");
  }

  /** A later base must be older than the retention, both in truth and by the time in its name. */
  #removed({ name }: Life, path: string): void {
    const { world, plan, clocks } = this.#deps;
    if (!isObject(path)) return;
    const retentionMs = plan.archive?.retentionMs ?? 0;
    // A leader names and prunes objects by the time of most members, which may be ahead of its own clock.
    const latestTime = Math.max(...clocks().map((clock) => wallClockOf(world, clock))) + PEER_CLOCK_ERROR_MS;
    const fields = (each: string) => /\/(\d+)-r\d+-(....)(..)(..T..)(..)([\d.]+Z)/.exec(each)?.slice(1) ?? [];
    const indexOf = (each: string): number => Number(fields(each)[0]);
    const timeOf = (each: string): number => {
      const [, year, month, hour, minute, rest] = fields(each);
      return Date.parse(`${year}-${month}-${hour}:${minute}:${rest}`);
    };
    const isLater = (base: string): boolean => (path.includes("/base/") ? base > path : indexOf(base) >= indexOf(path));
    const isOld = (base: string): boolean =>
      (this.#sentAt.get(base) ?? world.now) <= world.now - retentionMs / (1 + plan.drift);
    // A clock may have been set back since the member decided.
    const looksOld = (base: string): boolean =>
      plan.faults.includes("clockJump") || timeOf(base) <= latestTime - retentionMs;
    const replaces = (each: string): boolean =>
      each.startsWith(`${timelineAt(path)}/base/`) && isLater(each) && isOld(each) && looksOld(each);
    this.#checked.add("archive: removals");
    if ([...this.archive.stored.objects.keys()].some(replaces)) return;
    this.#report(`${name} removes ${path}, which a point in time within the retention needs`);
  }

  /** Called after the run. `member` has applied all entries, and reports that they are archived. */
  async restore(member: StateMachine, config: Config): Promise<void> {
    const { random, history, plan } = this.#deps;
    const [catalog, ...others] = (await readCatalogs(this.archive.stored)).sort((a, b) => b.last.index - a.last.index);
    if (catalog === undefined || (others.length > 0 && !this.#hasBranched))
      return this.#report("the archive has not exactly one timeline");
    const restore = (pointInTime: PointInTime) => restored(this.archive.stored, catalog, pointInTime, config);
    const truth = buildTruth(history);
    try {
      const [found, wanted] = [stateText(await restore(NEWEST)), stateText(member)];
      if (found !== wanted) this.#report(`the newest state is\n${found}\nand the members have\n${wanted}`);
      const spans = catalog.spans();
      for (const { from } of spans.slice(1))
        if (!from.followsGap) this.#report(`no gap is recorded before ${from.path}`);
      for (let round = 0; round < RESTORED_POINTS; round++) {
        const { from, to } = random.pick(spans);
        const revision = random.between(from.revision, to.revision);
        const found = keysText(await restore({ kind: "revision", revision }));
        const wanted = truth.store.pairs("", "\0", revision).map(pairText).join();
        if (found !== wanted) this.#report(`revision ${revision} is restored as\n${found}\nand was\n${wanted}`);
        this.#checked.add("archive: revisions restored");
        if (plan.faults.includes("clockJump")) continue;
        const time = random.between(from.time, to.time);
        const { mvcc } = await restore({ kind: "time", time });
        const [early, late] = [0, 1].map(
          (next) => truth.revisionApplied[mvcc.currentRevision + next]?.at ?? Infinity,
        ) as [number, number];
        const at = time - wallClockOf({ now: 0 }, { rate: 1, wallOffsetMs: 0 });
        const slack = TIME_ERROR_MS + 1.1 * plan.drift * at;
        const isPrompt = !plan.slowLeaders && plan.distance === 0 && plan.faults.every((fault) => PROMPT.has(fault));
        if (at < early - slack || (isPrompt && at > late + slack))
          this.#report(`${at} ms is restored as the state from ${early} to ${late}`);
        this.#checked.add("archive: times restored");
      }
    } catch (error) {
      // A member that has joined or restarted does not know the time of its first entries.
      if (!(error instanceof NoPointInTimeError && error.message.includes("does not know the state")))
        this.#report(`a restore fails: ${error}`);
    }
    for (const problem of catalog.problems) this.#report(problem);
  }
}

export async function restored(
  archive: MemoryArchive,
  catalog: Catalog,
  pointInTime: PointInTime,
  config: Config,
  now = Infinity,
): Promise<StateMachine> {
  const progress = createProgress(
    () => undefined,
    () => 0,
  );
  const deps = { archive, config, progress, signal: new AbortController().signal, wallClock: () => now };
  return await byAnyRoute(catalog, pointInTime, deps, async (route) => {
    const disk = new MemoryDisk();
    const backend = await openMemoryStore({ disk, directory: "/state", now: () => 0 });
    return (await replay(route, pointInTime, { backend, part: "/state/base" }, { ...deps, disk })).machine;
  });
}

const pairText = ({ key, modRevision, version, lease }: Omit<KeyValue, "value">): string =>
  `${key}@${modRevision}/${version}/${lease}`;

function keysText({ mvcc }: StateMachine): string {
  const pairs: string[] = [];
  mvcc.visit(
    "\0",
    "\0",
    mvcc.currentRevision,
    (version) => pairs.push(pairText(decode(KeyValue, mvcc.value(version)))) > 0,
  );
  return pairs.join();
}

function stateText(machine: StateMachine): string {
  const { mvcc, leases, auth } = machine;
  const revisions = [mvcc.currentRevision, mvcc.compactRevision, auth.revision];
  return [keysText(machine), revisions, leases.ids(), auth.isEnabled, auth.userNames(), auth.roleNames()].join(" | ");
}
