/**
 * Repairs the data of a member (src/server/recovery/heal/repair.ts) over the peer ports. The member stays out of Raft meanwhile: for the others,
 * it has crashed. It gives them copies of its intact data, because they may be damaged too.
 */

import { must } from "../../../raft/assert.ts";
import { isDiskFull } from "../../../storage/store/errors.ts";
import { hasRun } from "../../../storage/stored-json.ts";
import type { LogPoint, WalMetadata } from "../../../storage/wal/wal.ts";
import { hexId } from "../../api/ids.ts";
import { ETCD_API_VERSION } from "../../platform/version.ts";
import { requestTimeoutMs } from "../config/config.ts";
import { refuseEtcdData } from "../datadir/etcd/etcd-refusal.ts";
import { asideNumbers, incomingDirOf } from "../datadir/files/damaged-data.ts";
import { hasMark, MARKS, setMark } from "../datadir/files/markers.ts";
import { createAndLock, type Locks, memberDirOf, releaseAll } from "../datadir/files/state-files.ts";
import type { Timeline } from "../datadir/timeline/timeline-file.ts";
import { type AskPeer, Copies } from "../member/repair/copies.ts";
import { type Donation, HEAL_PATH } from "../member/repair/donor.ts";
import { Intake } from "../member/repair/intake.ts";
import { outcomeOf } from "../peer/question.ts";
import { isTimelineId, TIMELINE_HEADER } from "../peer/timeline-claim.ts";
import { PeerCallError, type PeerTransport } from "../peer/transport.ts";
import { Repair } from "../recovery/heal/repair.ts";
import { nextTurn } from "../replication/timers.ts";
import { storedPoint } from "../state/open-machine.ts";
import type { Fetch, Witness } from "./decisions/actions.ts";
import { donorsInOrder } from "./decisions/which-peer-heals.ts";
import type { LoopDeps } from "./host.ts";
import type { Damaged } from "./inspect.ts";
import { reportAt, storedUrls, timelineConflict } from "./survey.ts";
import type { Waiting } from "./waiting.ts";

/** A donor may lay out a file of its whole store before it sends it. After this many election timeouts, the next one is asked. */
const PATIENCE = { first: 5, most: 60 };
/** Peers may need the old entries of the log. So they get this many election timeouts to fill a gap, before the log is cut after it. */
const CUT_PATIENCE = 10;
/** In election timeouts: a pause, and the survey after it. */
const LONGEST_ROUND = 4;

export interface HealingDeps extends LoopDeps {
  readonly waiting: Waiting;
  /** All peer URLs that the surveys know. */
  readonly urls: ReadonlySet<string>;
  readonly cause: string;
  /** An operator has called `quorate heal`. */
  readonly isRequested: boolean;
  /** All data is replaced by a state of another timeline, or of another member id. `newTimeline` is that state's, if it has one. */
  readonly givesUpAll?: boolean;
  readonly newTimeline?: Timeline | undefined;
  /** The member has none of its former ids in the new timeline. */
  readonly needsNewIds?: boolean;
  /** The store is replaced even if it may have the last copy of some data. */
  readonly givesUpStore?: boolean;
}

/** Only damaged parts were replaced; the store was replaced; or nothing was, because the store may have the last copy of some data. */
export type Outcome = "patched" | "replaced" | "kept";

/** The data, and its connection to the peer port. */
interface Session {
  readonly repair: Repair;
  readonly ids: WalMetadata;
  readonly copies: Copies;
  readonly intake: Intake;
  readonly transport: PeerTransport;
}

export class Healing {
  finding: Damaged;
  /** From the last examination of the data. */
  hasVisibleDamage = false;
  /** Why the store was kept. */
  objection: string | undefined;
  readonly #deps: HealingDeps;
  readonly #locks: Locks = new Map();
  readonly #cutsAt: number;
  readonly #aside: string[] = [];
  #repair: Repair | undefined;
  #session: Session | undefined;
  /** The latest action that had witnesses. */
  #witnessed: Fetch | undefined;
  #hasPatched = false;
  #isAnnounced = false;
  #promisedTransfers = 0;

  constructor(deps: HealingDeps) {
    this.finding = {
      kind: "damaged",
      cause: deps.cause,
      formerCopies: 0,
      isTried: false,
      isFollowing: deps.givesUpAll === true && !deps.isRequested,
    };
    this.#deps = deps;
    this.#cutsAt = deps.env.now() + CUT_PATIENCE * deps.config.electionMs;
  }

  async open(): Promise<Damaged> {
    const { config, disk, isRequested } = this.#deps;
    await refuseEtcdData(disk, config);
    await this.#lock(false);
    await this.#examine();
    this.finding = { ...this.finding, isInterrupted: await hasMark(disk, config, MARKS.healing) };
    if (!isRequested) this.finding = { ...this.finding, formerCopies: (await asideNumbers(disk, config)).length };
    return this.finding;
  }

  /** Whether the alarm CORRUPT names this member in its former store. */
  get isNamedCorrupt(): boolean {
    return this.#repair?.isNamedCorrupt === true;
  }

  /** Operators alert on this line, so a member that only joins or follows does not log it. */
  announce(): void {
    const { log, cause, urls, isRequested } = this.#deps;
    const { dataDir, join } = this.#deps.config;
    if (this.#isAnnounced || this.finding.isFollowing) return;
    this.#isAnnounced = true;
    log.warn({ cause, "data-dir": dataDir }, "healing this member");
    if (urls.size > 0 || isRequested || !join || join.size === 1) return;
    const advice =
      "if the cluster has no other member, restore a backup, or its readable data with quorate restore DATA-DIR";
    log.error({ cause, advice }, "this member knows no other one, and waits for a call");
  }

  /** The action whose state has begun to arrive after its attempt had ended. It goes on, whatever a later survey says. */
  get unfinished(): Fetch | undefined {
    return this.#session?.intake.hasNews ? this.#witnessed : undefined;
  }

  /** Asks the peers once. If that does not end the healing, it pauses and returns undefined. */
  async attempt(fetch: Fetch): Promise<Outcome | undefined> {
    if (fetch.state === "healing") this.announce();
    if (fetch.witnesses.length > 0) this.#witnessed = fetch;
    this.finding = { ...this.finding, isTried: true };
    const { nodeID, clusterID } = this.#session?.ids ?? fetch.ids;
    if (nodeID !== fetch.ids.nodeID || clusterID !== fetch.ids.clusterID) await this.disconnect();
    try {
      const repair = must(this.#repair, "an open repair");
      if (repair.store && isWhole(repair)) return this.#done(fetch.ids, storedPoint(repair.store), "damaged parts");
      this.#session ??= await this.#connect(repair, fetch.ids);
      return await (this.#session.intake.hasNews ? this.#receive(this.#session) : this.#request(this.#session, fetch));
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      await this.#deps.waiting.forRoom(String(error));
      if (this.#session === undefined) await this.#examine();
      return undefined;
    }
  }

  /** Takes and gives no more data until the next attempt. */
  async disconnect(): Promise<void> {
    const session = this.#session;
    this.#session = undefined;
    await session?.transport.close();
    await session?.intake.stop();
  }

  async close(): Promise<void> {
    await this.disconnect()
      .finally(() => this.#repair?.close())
      .finally(() => releaseAll(this.#locks));
  }

  /** Without `creates`, an empty disk stays empty. */
  async #lock(creates: boolean): Promise<void> {
    const { config, disk } = this.#deps;
    for (const directory of [memberDirOf(config), config.walDir]) {
      if (this.#locks.has(directory) || (!creates && (await disk.list(directory)).length === 0)) continue;
      await createAndLock(disk, directory, this.#locks);
    }
  }

  async #examine(): Promise<void> {
    const { config, disk, stopSignal: signal, openBackend, givesUpAll, newTimeline } = this.#deps;
    await this.disconnect();
    await this.#repair?.close();
    const openStore = (path: string) => openBackend(path, undefined, true);
    const repair = await Repair.open(config, { disk, signal, openStore, givesUpAll, newTimeline });
    this.#repair = repair;
    this.hasVisibleDamage = !isWhole(repair);
    // Data without visible damage may be an older copy.
    if (isWhole(repair) && !this.#hasPatched) repair.distrustLog();
    if (repair.isDisputed && !this.#deps.givesUpStore) await repair.protectOwnData();
    const { ids, members, timeline, hardState } = repair;
    const own = members.find(({ id, name }) => (ids === undefined ? name === config.name : id === ids.nodeID));
    const isUnnamed = (own ? hasRun(own) : (hardState?.term ?? 0) > 1) && !timeline.history && !timeline.candidate;
    const promotion = timeline.history?.supersedes && timeline.history;
    this.finding = {
      ...this.finding,
      ids: this.#deps.needsNewIds ? undefined : ids,
      members,
      promotion,
      historyId: timeline.history?.id,
      isUnnamed,
      isTried: false,
    };
  }

  async #connect(repair: Repair, ids: WalMetadata): Promise<Session> {
    const deps = this.#deps;
    const { config, state } = deps;
    const { nodeID: memberId, clusterID: clusterId } = ids;
    repair.ids = ids;
    repair.donorTimeline = undefined;
    const integrity = () => (repair.isDisputed ? undefined : repair.rows);
    const peers = () => [...deps.urls].map(this.#peerAt);
    // The settings may still have the addresses of former members, so they count only without any member list.
    const members = (): AskPeer[] => {
      const urls = storedUrls(config, { ids, members: this.#witnessed?.witnesses.at(-1)?.members ?? repair.members });
      return urls.length > 0 ? urls.map(this.#peerAt) : peers();
    };
    const copies = new Copies({ ...deps, clusterId, integrity, members, peers });
    const prepare = async (): Promise<void> => {
      deps.setState(state.name);
      await this.#lock(true);
      if (config.forceNewCluster) await setMark(deps.disk, config, MARKS.usedForceFlag);
      await deps.disk.makeDirectory(repair.receivingDir);
    };
    // No peer of the new timeline may repair itself with the data of the former one.
    const given = deps.givesUpAll ? { handle: async () => undefined } : copies;
    const intake = new Intake({ ...deps, repair, copies: given, prepare, onEnded: deps.waiting.wake });
    const identity = {
      memberId,
      clusterId,
      serverVersion: ETCD_API_VERSION,
      peerUrls: config.advertisePeerUrls,
      get timeline() {
        const timeline = repair.timeline.history ?? repair.donorTimeline;
        return timeline && { claim: timeline.id };
      },
    };
    return { repair, ids, copies, intake, transport: await deps.createTransport(identity, intake) };
  }

  readonly #peerAt =
    (url: string): AskPeer =>
    (question, argument) =>
      outcomeOf(question, this.#get(url, question.path + argument, question.timeoutMs(this.#deps.config.electionMs)));

  async #get(url: string, path: string, timeoutMs: number) {
    const response = await this.#deps.askPeer(url, path, timeoutMs);
    const isKnownThere = !!this.#witnessed?.witnesses.some((witness) => witness.url === url && hasRun(witness.own));
    const conflict = timelineConflict(this.finding, response.headers[TIMELINE_HEADER]?.toString(), isKnownThere);
    if (conflict !== undefined) throw new PeerCallError(`${url}: ${conflict}`, true);
    return response;
  }

  /** Asks for copies of the damaged parts, and for a whole state if they are not enough. */
  async #request(session: Session, { witnesses, reasons, hasMetOtherTimeline }: Fetch): Promise<Outcome | undefined> {
    const { env, waiting, urls } = this.#deps;
    const { repair } = session;
    const startedAt = env.now();
    const damage = await this.#patch(session);
    const patchMs = env.now() - startedAt;
    if (damage === undefined) {
      this.#hasPatched = true;
      this.#deps.setState(this.#deps.state.name);
      return void (await this.#examine());
    }
    if (urls.size === 0) return undefined;
    const keepsUnnamedLog = !repair.timeline.history && repair.neededIndex !== undefined;
    if (keepsUnnamedLog && witnesses.some(({ claim }) => isTimelineId(claim))) {
      // Nothing shows that this log and their state have the same timeline.
      await this.disconnect();
      return void repair.distrustLog();
    }
    const refusals = await this.#askDonors(session, witnesses);
    if (refusals === undefined) return await this.#receive(session);
    const need = repair.neededIndex !== undefined ? "copies" : witnesses.length > 0 ? "majority" : "witness";
    const isLeftOut = witnesses.length === 0 && hasMetOtherTimeline;
    await waiting.forPeers([...damage, ...reasons, ...refusals].join("; "), isLeftOut ? "timeline" : need, patchMs);
    return undefined;
  }

  /** Waits for the end of a transfer, and installs its state. */
  async #receive({ repair, ids, intake, copies }: Session): Promise<Outcome | undefined> {
    const { config, env, disk, log, waiting, isRequested } = this.#deps;
    while (intake.isReceiving) await waiting.sleep(config.electionMs);
    const { point, objection } = intake;
    if (point === undefined && objection === undefined) return void (await waiting.afterTransfer(intake.takeFailure()));
    if (point !== undefined && (await repair.hasOtherBranch(point, copies.fetchEntries))) {
      log.warn({}, "the log of a peer differs from this member's, so this log moves aside with the damaged store");
      await this.#examine();
      return void this.#repair?.distrustLog();
    }
    // The donor gets its response first. Otherwise it would report a failure.
    await nextTurn(env);
    await this.disconnect();
    try {
      if (point !== undefined) this.#aside.push(...(await repair.install(point)).aside);
    } finally {
      await disk.removeTree(incomingDirOf(config));
    }
    if (point !== undefined)
      return this.#done(ids, point, repair.neededIndex === undefined ? "store and log" : "store");
    this.objection = objection;
    if (isRequested) return "kept";
    const reason =
      `${objection}. Nothing was changed. To give up this member's data, stop it and run \`quorate heal\` with its settings. To ` +
      "keep the data, run that command for each other member instead, with this member in --endpoints";
    // The member must run, so that the operator can compare its data and copy it.
    log.error({ reason }, "this member does not heal, because it may have the last copy of some data");
    return "kept";
  }

  #done({ nodeID }: WalMetadata, point: LogPoint, replaced: string): Outcome {
    const fields = { "member-id": hexId(nodeID), ...point, replaced, "former-data": this.#aside };
    if (this.#isAnnounced) this.#deps.log.warn(fields, "healed this member");
    else this.#deps.log.info(fields, "received the state of the cluster");
    return replaced === "damaged parts" ? "patched" : "replaced";
  }

  /** Returns what is still damaged, or undefined if the store or the log has become intact. */
  async #patch({ repair, copies }: Session): Promise<string[] | undefined> {
    const damage: string[] = [];
    if (repair.hasLostRows) {
      const left = await repair.patchStore(copies.fetchRows);
      if (left === undefined) return undefined;
      damage.push(left);
    }
    if (repair.isLogDamaged) {
      const mayCut = this.#deps.urls.size === 0 || this.#deps.env.now() >= this.#cutsAt;
      if (!mayCut) this.#deps.expectRepairUntil?.(this.#cutsAt + LONGEST_ROUND * this.#deps.config.electionMs);
      const left = await repair.patchLog(copies.fetchEntries, mayCut, (directory) => this.#aside.push(directory));
      if (left === undefined) return undefined;
      damage.push(left);
    }
    return damage;
  }

  /** Returns why no state is on its way, or undefined if a transfer has begun. */
  async #askDonors({ repair, ids, intake }: Session, witnesses: readonly Witness[]): Promise<string[] | undefined> {
    const refusals: string[] = [];
    for (const witness of donorsInOrder(witnesses, this.#promisedTransfers)) {
      const { url } = witness;
      if (intake.hasNews) return undefined;
      if (!(await this.#followTimeline(repair, intake, witness))) {
        refusals.push(`${url}: it has not told its timeline, or has another one than the first donor`);
        continue;
      }
      const asked = this.#ask(url, ids, repair.neededIndex);
      intake.expect(asked.then((given) => ("index" in given ? given.index : undefined)));
      const donation = await asked;
      if ("refusal" in donation) {
        refusals.push(`${url}: ${donation.refusal}`);
        continue;
      }
      const patience = Math.min(PATIENCE.first * 2 ** this.#promisedTransfers++, PATIENCE.most);
      if (!intake.hasNews) await this.#deps.waiting.sleep(patience * this.#deps.config.electionMs);
      return intake.hasNews ? undefined : [`${url}: its state has not arrived at the peer URL of this member`];
    }
    return refusals;
  }

  /** Data without a timeline id takes that of its donor. The peer port then refuses the states of other timelines. */
  async #followTimeline(repair: Repair, intake: Intake, { url, claim }: Witness): Promise<boolean> {
    const id = isTimelineId(claim) ? claim : undefined;
    if (repair.timeline.history !== undefined || id === repair.donorTimeline?.id) return true;
    if (repair.donorTimeline !== undefined && (await intake.expectsState())) return id === undefined;
    repair.donorTimeline = id === undefined ? undefined : (await reportAt(url, this.#deps))?.history;
    return id === repair.donorTimeline?.id;
  }

  async #ask(url: string, ids: WalMetadata, neededIndex?: number): Promise<Donation> {
    const path = `${HEAL_PATH}${hexId(ids.clusterID)}/${hexId(ids.nodeID)}${neededIndex === undefined ? "" : `/${neededIndex}`}`;
    try {
      const { status, body } = await this.#deps.askPeer(url, path, requestTimeoutMs(this.#deps.config));
      const text = body.toString().trim();
      if (status === 200 && /^[1-9]\d*$/.test(text)) return { index: Number(text) };
      return { refusal: status === 404 ? "it is an etcd, which cannot heal others" : text };
    } catch (error) {
      if (error instanceof PeerCallError) return { refusal: error.message };
      throw error;
    }
  }
}

const isWhole = (repair: Repair): boolean => repair.isStoreWhole && repair.neededIndex !== undefined;
