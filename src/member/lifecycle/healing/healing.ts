/**
 * Repairs the data of a member (src/datadir/repair.ts) over the peer ports. The member stays out of Raft meanwhile: for the others,
 * it has crashed. It gives them copies of its intact data, because they may be damaged too.
 */
import type { Backend } from "../../../../storage/backend.ts";
import { closing } from "../../../../storage/disk/files.ts";
import { isDiskFull } from "../../../../storage/store/errors.ts";
import type { LogPoint, WalMetadata } from "../../../../storage/wal/wal.ts";
import { hexId } from "../../../api/ids.ts";
import { type Config, requestTimeoutMs } from "../../../config/config.ts";
import { ConfigError } from "../../../config/flag-values.ts";
import { incomingDirOf } from "../../../datadir/damaged-data.ts";
import { refuseEtcdData } from "../../../datadir/etcd/etcd-refusal.ts";
import type { JoinDeps } from "../../../datadir/join.ts";
import { Repair } from "../../../datadir/repair.ts";
import { StartResources } from "../../../datadir/start-resources.ts";
import { memberDirOf } from "../../../datadir/state-files.ts";
import { PeerCallError } from "../../../peer/transport.ts";
import { ETCD_API_VERSION } from "../../../platform/version.ts";
import { nextTurn } from "../../../replica/timers.ts";
import { storedPoint } from "../../../state/open-machine.ts";
import type { MemberDeps } from "../../member.ts";
import { Copies } from "./copies.ts";
import { type Donation, HEAL_PATH } from "./donor.ts";
import { Intake } from "./intake.ts";
import { PeerSearch, type Witness } from "./peer-search.ts";
import { Waiting, type WaitingDeps } from "./waiting.ts";

/** A donor may lay out a file of its whole store before it sends it. After this many election timeouts, the next one is asked. */
const PATIENCE = { first: 5, most: 60 };
/** Peers may need the old entries of the log. So they get this many election timeouts to fill a gap, before the log is cut after it. */
const CUT_PATIENCE = 10;

export interface HealingDeps
  extends JoinDeps,
    WaitingDeps,
    Pick<MemberDeps, "disk" | "observer" | "createTransport" | "answerJoin"> {
  /** With `isForRepair`, a store with lost rows is opened too. */
  readonly openBackend: (path: string, onFailure?: undefined, isForRepair?: boolean) => Promise<Backend>;
}

/** The store of this member may have data that the others lack. Nothing was changed. */
export class OwnDataError extends Error {
  override readonly name = "OwnDataError";
}

/** A member with --join must ask for a seat, because no other member lists it. `ids` are those in its log. */
export class NoSeatError extends Error {
  override readonly name = "NoSeatError";
  readonly ids: WalMetadata | undefined;

  constructor(ids: WalMetadata | undefined) {
    super("no member lists this one");
    this.ids = ids;
  }
}

/**
 * Resolves when the damage is repaired, however long that takes, with whether the store was replaced. Data without visible damage is
 * replaced as a whole. Rejects with the reason of `signal` if it is aborted before.
 */
export async function heal(config: Config, deps: HealingDeps, cause: string, signal: AbortSignal): Promise<boolean> {
  await refuseEtcdData(deps.disk, config);
  return await new Healing(config, deps, cause, signal).run();
}

/** One examination of the data, and the means to repair it. */
interface Session {
  readonly repair: Repair;
  readonly ids: WalMetadata;
  readonly copies: Copies;
  readonly intake: Intake;
}

class Healing {
  readonly #config: Config;
  readonly #deps: HealingDeps;
  readonly #cause: string;
  readonly #signal: AbortSignal;
  readonly #search: PeerSearch;
  readonly #locks: StartResources;
  readonly #locked = new Set<string>();
  readonly #waiting: Waiting;
  readonly #cutsAt: number;
  readonly #aside: string[] = [];
  #hasPatched = false;
  #needsNewLog = false;
  #donors = 0;

  constructor(config: Config, deps: HealingDeps, cause: string, signal: AbortSignal) {
    this.#config = config;
    this.#deps = deps;
    this.#cause = cause;
    this.#signal = signal;
    this.#waiting = new Waiting(config, deps, signal);
    this.#search = new PeerSearch(config, deps);
    this.#locks = new StartResources(deps.disk);
    this.#cutsAt = deps.env.now() + CUT_PATIENCE * config.electionMs;
  }

  async run(): Promise<boolean> {
    const config = this.#config;
    const { disk, log, openBackend } = this.#deps;
    const deps = { disk, signal: this.#signal, openStore: (path: string) => openBackend(path, undefined, true) };
    log.warn({ cause: this.#cause, "data-dir": config.dataDir }, "healing this member");
    try {
      await this.#lock(false);
      for (;;) {
        const repair = await Repair.open(config, deps);
        const healed = await closing(repair, () => this.#repair(repair)).catch(this.#waitIfFull);
        if (healed === undefined) continue;
        const memberId = hexId(repair.ids?.nodeID ?? 0n);
        log.warn({ "member-id": memberId, ...healed, "former-data": this.#aside }, "healed this member");
        return healed.replaced !== "damaged parts";
      }
    } finally {
      this.#deps.setWaiting?.(undefined);
      await this.#locks.unlock();
    }
  }

  readonly #waitIfFull = async (error: unknown): Promise<undefined> => {
    if (!isDiskFull(error)) throw error;
    await this.#waiting.forRoom(String(error));
    return undefined;
  };

  /** Without `creates`, an empty disk stays empty. */
  async #lock(creates: boolean): Promise<void> {
    const { disk } = this.#deps;
    for (const directory of [memberDirOf(this.#config), this.#config.walDir]) {
      if (this.#locked.has(directory) || (!creates && (await disk.list(directory)).length === 0)) continue;
      await disk.makeDirectory(directory);
      await this.#locks.lock(`${directory}/lock`);
      this.#locked.add(directory);
    }
  }

  /** Returns undefined if the data must be examined again. */
  async #repair(repair: Repair): Promise<(LogPoint & { readonly replaced: string }) | undefined> {
    if (repair.store !== undefined && repair.isStoreWhole && repair.neededIndex !== undefined) {
      if (this.#hasPatched) return { ...storedPoint(repair.store), replaced: "damaged parts" };
      repair.distrustLog();
    }
    if (this.#needsNewLog) repair.distrustLog();
    if (repair.isDisputed) await repair.protectOwnData();
    this.#search.learn(repair);
    const isKnown = repair.ids !== undefined;
    repair.ids ??= await this.#identify();
    const { point, objection } = await this.#exchange(repair, repair.ids, isKnown);
    try {
      if (objection !== undefined) {
        throw new OwnDataError(
          `${objection}. Nothing was changed. To keep this member's data, rebuild the other members from it. To give it up, ` +
            "use quorate rebuild --discard-own-data",
        );
      }
      if (point === undefined) return undefined;
      this.#aside.push(...(await repair.install(point)).aside);
      return { ...point, replaced: repair.neededIndex === undefined ? "store and log" : "store" };
    } finally {
      if (this.#locked.size > 0) await this.#deps.disk.removeTree(incomingDirOf(this.#config));
    }
  }

  async #identify(): Promise<WalMetadata> {
    for (;;) {
      this.#refuseIfAlone();
      const answers = await this.#search.ask();
      const [first] = witnessesAmong(answers);
      if (first !== undefined) return { nodeID: first.own.id, clusterID: first.clusterId };
      await this.#waiting.forPeers(answers.join("; "), "witness");
      if (this.#deps.answerJoin) throw new NoSeatError(undefined);
    }
  }

  #refuseIfAlone(ids?: WalMetadata): void {
    if (!this.#search.isHopeless) return;
    // Members that have joined the only founder call it in the lobby.
    if (this.#deps.answerJoin && this.#config.join?.size !== 1) {
      const advice = "if the cluster has no other member, restore a backup";
      this.#deps.log.error({ cause: this.#cause, advice }, "this member knows no other one, and waits for a call");
      throw new NoSeatError(ids);
    }
    throw new ConfigError(
      `this member cannot heal, because ${this.#config.join ? "--join" : "--initial-cluster"} names no other member: add their peer URLs, or restore a backup if ` +
        `there is none; nothing was changed. The reason to heal: ${this.#cause}`,
    );
  }

  /** Keeps the peer port open until a state has arrived, or the data must be examined again. `isKnown`: the ids are from the log. */
  async #exchange(repair: Repair, ids: WalMetadata, isKnown: boolean): Promise<Intake> {
    const config = this.#config;
    const { env, disk, createTransport } = this.#deps;
    const { nodeID: memberId, clusterID: clusterId } = ids;
    const integrity = () => (repair.isDisputed ? undefined : repair.rows);
    const copies = new Copies({
      env,
      disk,
      config,
      clusterId,
      integrity,
      members: this.#search.members,
      peers: () => this.#search.peers(),
    });
    const prepare = async (): Promise<void> => {
      this.#deps.setWaiting?.(undefined);
      await this.#lock(true);
      await disk.makeDirectory(repair.receivingDir);
    };
    const intake = new Intake({ ...this.#deps, repair, copies, prepare, onEnded: () => this.#waiting.wake() });
    const identity = {
      memberId,
      clusterId,
      serverVersion: ETCD_API_VERSION,
      peerUrls: config.advertisePeerUrls,
      get history() {
        const history = repair.history.history ?? repair.donorHistory;
        return history && { claim: history.id };
      },
    };
    const transport = await createTransport(identity, intake);
    try {
      while (intake.point === undefined && intake.objection === undefined) {
        if (intake.isReceiving) await this.#waiting.sleep(config.electionMs);
        else if (intake.failure !== undefined) await this.#waiting.afterTransfer(intake.takeFailure());
        else if (await this.#attempt({ repair, ids, copies, intake }, isKnown).catch(this.#waitIfFull)) break;
      }
      // The donor gets its response first. Otherwise it would report a failure.
      await nextTurn(env);
      return intake;
    } finally {
      await transport.close();
      await intake.stop();
    }
  }

  /** Returns whether the data must be examined again. */
  async #attempt(session: Session, isKnown: boolean): Promise<boolean> {
    const { repair, ids, intake } = session;
    const answers = await this.#search.ask(ids);
    const startedAt = this.#deps.env.now();
    const reasons = await this.#patch(session);
    if (reasons === undefined) {
      this.#hasPatched = true;
      return true;
    }
    const patchMs = this.#deps.env.now() - startedAt;
    this.#refuseIfAlone(ids);
    const witnesses = witnessesAmong(answers);
    const lacksId = repair.history.history === undefined && witnesses.some(({ historyId }) => historyId !== undefined);
    if (lacksId && repair.neededIndex !== undefined) {
      // Nothing shows that this log and their state have the same history.
      this.#needsNewLog = true;
      return true;
    }
    const refusals = await this.#askDonors(session, witnesses);
    if (refusals === undefined) return false;
    reasons.push(...answers.filter((answer) => typeof answer === "string"), ...refusals);
    const isLeftOut = witnesses.length === 0 && this.#search.hasMetOtherHistory;
    const need = repair.neededIndex !== undefined ? "copies" : witnesses.length > 0 ? "majority" : "witness";
    await this.#waiting.forPeers(reasons.join("; "), isLeftOut ? "history" : need, patchMs);
    const isUnlisted = witnesses.length === 0 && this.#search.hasMetStranger && !intake.hasNews;
    if (isKnown && isUnlisted && this.#deps.answerJoin) throw new NoSeatError(ids);
    return !isKnown && witnesses.length === 0 && !intake.isReceiving;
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
      const mayCut = this.#search.isHopeless || this.#deps.env.now() >= this.#cutsAt;
      const left = await repair.patchLog(copies.fetchEntries, mayCut, (directory) => this.#aside.push(directory));
      if (left === undefined) return undefined;
      damage.push(left);
    }
    return damage;
  }

  /** Returns why no state is on its way, or undefined if a transfer has begun. */
  async #askDonors({ repair, ids, intake }: Session, witnesses: readonly Witness[]): Promise<string[] | undefined> {
    const refusals: string[] = [];
    // A donor whose state does not arrive must not be the only one that is asked.
    const first = this.#donors % Math.max(1, witnesses.length);
    for (const witness of [...witnesses.slice(first), ...witnesses.slice(0, first)]) {
      const { url } = witness;
      if (intake.hasNews) return undefined;
      if (!(await this.#followHistory(repair, intake, witness))) {
        refusals.push(`${url}: it has not told its history, or has another one than the first donor`);
        continue;
      }
      const asked = this.#ask(url, ids, repair.neededIndex);
      intake.expect(asked.then(indexOf, () => undefined));
      const donation = await asked;
      if ("refusal" in donation) {
        refusals.push(`${url}: ${donation.refusal}`);
        continue;
      }
      const patience = Math.min(PATIENCE.first * 2 ** this.#donors++, PATIENCE.most);
      if (!intake.hasNews) await this.#waiting.sleep(patience * this.#config.electionMs);
      return intake.hasNews ? undefined : [`${url}: its state has not arrived at the peer URL of this member`];
    }
    return refusals;
  }

  /** Data without a history id takes that of its donor. The peer port then refuses the states of other histories. */
  async #followHistory(repair: Repair, intake: Intake, witness: Witness): Promise<boolean> {
    if (repair.history.history !== undefined || witness.historyId === repair.donorHistory?.id) return true;
    if (repair.donorHistory !== undefined && (await intake.expectsState())) return witness.historyId === undefined;
    repair.donorHistory = witness.historyId === undefined ? undefined : await this.#search.historyOf(witness);
    return witness.historyId === repair.donorHistory?.id;
  }

  async #ask(url: string, ids: WalMetadata, neededIndex?: number): Promise<Donation> {
    const path = `${HEAL_PATH}${hexId(ids.clusterID)}/${hexId(ids.nodeID)}${neededIndex === undefined ? "" : `/${neededIndex}`}`;
    try {
      const { status, body } = await this.#deps.askPeer(url, path, requestTimeoutMs(this.#config));
      const text = body.toString().trim();
      if (status === 200 && /^[1-9]\d*$/.test(text)) return { index: Number(text) };
      // Quorate 0.2 only sends a state with a new entry.
      if (status === 400 && neededIndex !== undefined) return await this.#ask(url, ids);
      return { refusal: status === 404 ? "it is an etcd or Quorate 0.1, which cannot heal others" : text };
    } catch (error) {
      if (error instanceof PeerCallError) return { refusal: error.message };
      throw error;
    }
  }
}

function witnessesAmong(answers: readonly (Witness | string)[]): Witness[] {
  return answers.filter((answer) => typeof answer !== "string");
}

function indexOf(donation: Donation): number | undefined {
  return "index" in donation ? donation.index : undefined;
}
