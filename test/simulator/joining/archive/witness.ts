/**
 * Follows all clusters that use the archive, and restores it while they run. A restore gives a state that a cluster really had, and
 * the newest archived one if none was named, or it fails with the reason.
 */
import { ENCRYPTED } from "../../../../src/server/archive/archive.ts";
import { NEWEST, NoPointInTimeError, type PointInTime, readCatalogs } from "../../../../src/server/archive/catalog.ts";
import { chooseTimeline } from "../../../../src/server/archive/which-timeline-to-restore.ts";
import type { Config } from "../../../../src/server/config/config.ts";
import type { StateMachine } from "../../../../src/server/state/machine.ts";
import { Lie } from "../../archive-lies.ts";
import { restored } from "../../checkers/archive.ts";
import type { Random } from "../../random.ts";
import { ARCHIVE_URL, type ArchiveEvents, MemoryArchive, objectAt, timelineAt } from "../../sim-archive.ts";
import { wallClockOf } from "../../sim-env.ts";
import type { Process } from "../process.ts";
import type { Scene } from "../scene.ts";

export const LOGIN_TOKEN = "TheTokenOfALogin";
/** One second, the error of the machines' clocks, and the difference that members tolerate. */
const TIME_ERROR_MS = 4_000;

/** Each key is written once, so the keys and their revisions identify a state. */
type Keys = readonly (readonly [key: string, revision: number])[];

interface Upload {
  readonly path: string;
  readonly index: number;
  readonly revision: number;
  readonly at: number;
  readonly bytes: Buffer;
  readonly sender: Process;
  readonly keys: Keys;
}

const upTo = (keys: Keys, last: number): Keys => keys.filter(([, revision]) => revision <= last);
const realTime = (now: number): number => wallClockOf({ now }, { rate: 1, wallOffsetMs: 0 });

export class Witness {
  /** When each key was proposed, and acknowledged. */
  readonly writes = new Map<string, { readonly from: number; to?: number }>();
  /** For each cluster, the last upload after which its leader has reported no lag. */
  readonly promises = new Map<string, Upload>();
  /** Set once a second cluster has written, or the store has lied, which can destroy records or invent a timeline. */
  mayNeedChoice = false;
  /** The timelines whose replicas the operator promotes without the archive. Their successors may lack their archived writes. */
  readonly givenUp = new Set<string | undefined>();
  readonly #scene: Omit<Scene, "witness" | "network">;
  readonly #random: Random;
  readonly #uploads: Upload[] = [];

  constructor(scene: Omit<Scene, "witness" | "network">) {
    this.#scene = scene;
    this.#random = scene.random.split("witness");
  }

  eventsOf(process: Process): ArchiveEvents {
    return { onPut: (path, bytes) => this.#put(process, path, bytes), onRemove: (path) => this.#remove(process, path) };
  }

  /** Notes what a leader reports as archived. */
  listen(cluster: string, serving: readonly Process[]): void {
    const upload = this.#uploads.findLast(({ sender }) => serving.includes(sender));
    const server = upload?.sender.server;
    if (!server || upload === this.promises.get(cluster) || upload.index !== server.state.appliedIndex) return;
    if (server.measure().archive?.lagMs === 0) this.promises.set(cluster, upload);
  }

  /** Restores some point in time, often through a store that lies. */
  async drill(config: Config): Promise<void> {
    const [{ world, counts }, random] = [this.#scene, this.#random];
    if (this.#uploads.length === 0) return;
    const { path, keys, revision } = random.pick(this.#uploads.slice(-20));
    const pointInTime = random.pick<PointInTime>([
      NEWEST,
      { kind: "revision", revision: keys.at(-random.between(1, 3))?.[1] ?? revision },
      { kind: "time", time: realTime(world.now - random.logReal(1_000, 40_000)) },
    ]);
    const timeline = pointInTime.kind === "revision" && random.chance(0.5) ? timelineAt(path) : undefined;
    await this.restore(config, pointInTime, timeline, random.chance(0.4) ? Lie.toReader(random, counts) : undefined);
  }

  /** Returns the reason if the restore is refused. It takes no simulated time. */
  async restore(config: Config, pointInTime: PointInTime, timeline?: string, lie?: Lie): Promise<string | undefined> {
    const { archive, world, checked } = this.#scene;
    const copy = new MemoryArchive(archive.stored.objects);
    copy.lie = lie;
    const what = `a restore of ${JSON.stringify(pointInTime)} with ${lie ?? "true answers"}`;
    const count = (result: string) => checked.add(`restores ${result}${lie ? " amid lies" : ""}`);
    try {
      const catalog = chooseTimeline(ARCHIVE_URL, await readCatalogs(copy), pointInTime, timeline);
      const state = await restored(copy, catalog, pointInTime, config, realTime(world.now));
      const mistake = this.#mistakeIn(state, catalog.history, pointInTime);
      if (mistake) this.#fail(`${what} gives revision ${state.mvcc.currentRevision} of ${catalog.history}, ${mistake}`);
      count("compared");
      return undefined;
    } catch (error) {
      if (!(error instanceof NoPointInTimeError)) this.#fail(`${what} fails without a reason: ${error}`);
      world.note("operator", "is refused", `${what}: ${error}`);
      count("refused");
      return String(error);
    }
  }

  #mistakeIn(state: StateMachine, timeline: string, pointInTime: PointInTime): string | undefined {
    const [keys, revision] = [this.#keysOf(state), state.mvcc.currentRevision];
    const isSource = (upload: Upload): boolean =>
      timelineAt(upload.path) === timeline &&
      upload.revision >= revision &&
      `${upTo(upload.keys, revision)}` === `${keys}`;
    if (!this.#uploads.some(isSource)) return "which no cluster has had";
    if (pointInTime.kind === "revision") return revision === pointInTime.revision ? undefined : "which is another one";
    const has = new Set(keys.map(([key]) => key));
    const binding = [...this.promises.values()].filter(
      ({ path, sender }) => timelineAt(path) === timeline || !this.givenUp.has(sender.timeline),
    );
    let lacks = binding.flatMap(({ keys }) => keys.flatMap(([key]) => (has.has(key) ? [] : key)));
    if (pointInTime.kind === "time") {
      const { hardware, setup, world } = this.#scene;
      const [at, slack] = [pointInTime.time - realTime(0), TIME_ERROR_MS + 2 * hardware.drift * world.now];
      const later = [...has].filter((key) => (this.writes.get(key)?.from ?? 0) > at + slack);
      if (later.length > 0) return `which has the later writes ${later}`;
      // Behind a faulty link, the member that ships an entry may have applied it much later than the first one.
      if (setup.faults.some((fault) => !fault.startsWith("crash"))) return undefined;
      lacks = lacks.filter((key) => (this.writes.get(key)?.to ?? Infinity) < at - slack);
    }
    return lacks.length > 0 ? `which lacks the archived writes ${lacks}` : undefined;
  }

  #keysOf({ mvcc }: StateMachine): Keys {
    return [...this.writes.keys()].flatMap((key) => {
      const found = mvcc.get(key, mvcc.currentRevision);
      return found ? [[key, found.createRevision] as const] : [];
    });
  }

  async #put(sender: Process, path: string, bytes: Buffer): Promise<void> {
    const { world } = this.#scene;
    world.note(sender.name, "uploads", path);
    if (sender.config.archive?.isReadOnly) this.#fail(`${sender.name} may only read, and uploads ${path}`);
    if (bytes.includes(LOGIN_TOKEN)) this.#fail(`${path} has the token of a login`);
    const object = await objectAt(path);
    if (object === undefined || sender.applied === undefined) return;
    const isEncrypted = [...this.promises.values()].some((promise) => promise.path.endsWith(ENCRYPTED));
    if (isEncrypted && !path.endsWith(ENCRYPTED)) this.#fail(`${sender.name} adds ${path} to an encrypted archive`);
    const keys = upTo(this.#keysOf(sender.applied), object.revision);
    this.#uploads.push({ ...object, at: world.now, bytes, sender, keys });
  }

  /** An intact base must follow the object, and must be older than the longest retention in real time. */
  #remove(process: Process, path: string): void {
    const { archive, world, hardware, checked, setup } = this.#scene;
    world.note(process.name, "removes", path);
    const removed = this.#uploads.findLast((upload) => upload.path === path);
    if (removed === undefined) return;
    const isSealed = [...archive.stored.objects.keys()].some((each) =>
      each.includes(`/seals/${path.split("/").at(-1)}`),
    );
    // A leader that has met another writer withdraws its seal, and then its object.
    if (removed.sender === process && !isSealed) return;
    // In a drawn run, at most one member has a shorter retention than the setup.
    const hasPeers = setup.archives && (process.applied?.cluster.members().length ?? 0) > 1;
    const retentionMs = Math.max(
      process.config.archive?.retentionMs ?? 0,
      hasPeers ? 1_000 * setup.retentionSeconds : 0,
    );
    const since = world.now - retentionMs / (1 + hardware.drift);
    const replaces = (base: Upload): boolean =>
      base.path.startsWith(`${timelineAt(path)}/base/`) &&
      base.path !== path &&
      base.index >= removed.index &&
      base.at <= since &&
      archive.stored.objects.get(base.path) === base.bytes;
    checked.add("removals from the archive");
    if (archive.stored.objects.has(path) && !this.#uploads.some(replaces))
      this.#fail(`${process.name} removes ${path}, which a point in time within the retention needs`);
  }

  #fail(message: string): void {
    this.#scene.fail("archive", message);
  }
}
