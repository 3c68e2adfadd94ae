/**
 * Gives a member new data under its old id, although it may have forgotten its term, its vote and acknowledged entries.
 *
 * 1. The member stays out of Raft. For the others, it has crashed.
 * 2. It asks another member, the donor, to commit a new entry B (donor.ts). So a majority without this member has B.
 * 3. It receives a state that contains B, and starts with a log that begins after that state (damaged-data.ts).
 *
 * This keeps all promises of its former life:
 *
 * - Acknowledgements, also those that are still on their way. They are for entries that existed before B. Each of these is in
 *   the state, or conflicts with B and can never be committed.
 * - Votes. A term up to that of B has no further leader that could commit. A candidate of a later term that asked the former life
 *   did so with a log without B. Every majority contains another member that has B, and that member refuses it. So the forgotten
 *   vote elects nobody, and a second vote in that term is harmless.
 *
 * If no majority works without this member, B is not committed, and the member waits. Its data may then be the last copy.
 */

import { AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import type { Backend } from "../../../storage/backend.ts";
import type { LogPoint, WalMetadata } from "../../../storage/wal/wal.ts";
import { lookAtWal } from "../../../storage/wal/wal-look.ts";
import { hexId } from "../../api/ids.ts";
import { type Config, requestTimeoutMs } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { incomingDirOf, isDamage, replaceData } from "../../datadir/damaged-data.ts";
import { refuseEtcdData } from "../../datadir/etcd/etcd-refusal.ts";
import { contentOf, objectionTo, type StoreContent } from "../../datadir/fuller-store.ts";
import type { JoinDeps } from "../../datadir/join.ts";
import { checkRowsBesideKeys, rowsBesideKeys } from "../../datadir/restored-machine.ts";
import { StartResources } from "../../datadir/start-resources.ts";
import { memberDirOf, stateFiles } from "../../datadir/state-files.ts";
import { PeerCallError } from "../../peer/transport.ts";
import { ETCD_API_VERSION } from "../../platform/version.ts";
import { nextTurn, Timers } from "../../replica/timers.ts";
import { storedPoint } from "../../state/open-machine.ts";
import type { MemberDeps } from "../member.ts";
import { type Donation, HEAL_PATH } from "./donor.ts";
import { Intake } from "./intake.ts";
import { PeerSearch, type Witness } from "./peer-search.ts";

/** The reason for waiting is logged when it changes, and again after this time. */
const REPEAT_MS = 10_000;
/** A donor may lay out a file of its whole store before it sends it. After this many election timeouts, the next one is asked. */
const PATIENCE = { first: 5, most: 60 };

const ADVICE = {
  unknown:
    "a member of --initial-cluster must answer, and know this one. If one lists its members and this one does not match, check --name, " +
    "--initial-cluster, --initial-advertise-peer-urls and --data-dir. The data of this member is unchanged",
  noState:
    "a majority of the voters must work without this member; its data is unchanged until then. If you have repaired that " +
    "data, start the member without --heal. If only its state store is damaged, quorate rebuild needs no majority",
};

export type HealingDeps = JoinDeps & Pick<MemberDeps, "env" | "disk" | "observer" | "openBackend" | "createTransport">;

/** The store of this member may have data that the others lack. Nothing was changed. */
export class OwnDataError extends Error {
  override readonly name = "OwnDataError";
}

/** Resolves when the member can start, however long that takes. Rejects with the reason of `signal` if it is aborted before. */
export async function heal(config: Config, deps: HealingDeps, cause: string, signal: AbortSignal): Promise<void> {
  await refuseEtcdData(deps.disk, config);
  await new Healing(config, deps, signal).run(cause);
}

class Healing {
  readonly #config: Config;
  readonly #deps: HealingDeps;
  readonly #signal: AbortSignal;
  readonly #search: PeerSearch;
  readonly #locks: StartResources;
  readonly #locked = new Set<string>();
  readonly #timers: Timers;
  #logged = { reason: "", at: 0 };
  #donors = 0;

  constructor(config: Config, deps: HealingDeps, signal: AbortSignal) {
    this.#config = config;
    this.#deps = deps;
    this.#signal = signal;
    this.#timers = new Timers(deps.env);
    this.#search = new PeerSearch(config, deps);
    this.#locks = new StartResources(deps.disk);
  }

  async run(cause: string): Promise<void> {
    const config = this.#config;
    const { disk, log } = this.#deps;
    if (this.#search.isHopeless) {
      throw new ConfigError(
        `this member cannot heal, because --initial-cluster names no other member: add their peer URLs, or restore a backup if ` +
          `there is none; nothing was changed. The reason to heal: ${cause}`,
      );
    }
    log.warn({ cause, "data-dir": config.dataDir }, "healing this member");
    try {
      await this.#lock(false);
      const known = (await lookAtWal(disk, config.walDir, Number.POSITIVE_INFINITY))?.content?.metadata;
      const own = await this.#disputedContent();
      for (;;) {
        const ids = await this.#identify(known);
        const point = await this.#receive(ids, own);
        if (point === undefined) continue;
        const aside = await replaceData(disk, config, ids, point);
        log.warn({ "member-id": hexId(ids.nodeID), ...point, "former-data": aside }, "healed this member");
        return;
      }
    } finally {
      await this.#locks.unlock();
    }
  }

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

  /** The content of this member's store, if it can be read and the members are known to differ. */
  async #disputedContent(): Promise<StoreContent | undefined> {
    const { disk, openBackend } = this.#deps;
    const { state } = stateFiles(memberDirOf(this.#config));
    if ((await disk.list(state)).length === 0) return undefined;
    let backend: Backend | undefined;
    try {
      backend = await openBackend(state);
      if (!checkRowsBesideKeys(await rowsBesideKeys(backend)).isActive(AlarmType.CORRUPT)) return undefined;
      const rows = backend.snapshot();
      return await contentOf(rows, storedPoint(backend).index, this.#signal).finally(() => rows.close());
    } catch (error) {
      if (isDamage(error)) return undefined;
      throw error;
    } finally {
      await backend?.close();
    }
  }

  async #identify(known: WalMetadata | undefined): Promise<WalMetadata> {
    for (;;) {
      const answers = await this.#search.ask(known);
      const [first] = witnessesAmong(answers);
      if (first !== undefined) return { nodeID: first.own.id, clusterID: first.clusterId };
      await this.#waitFor(answers.join("; "), ADVICE.unknown);
    }
  }

  /** Returns undefined if no member knows these ids any more. */
  async #receive(ids: WalMetadata, own: StoreContent | undefined): Promise<LogPoint | undefined> {
    const config = this.#config;
    const { disk, createTransport } = this.#deps;
    const incoming = incomingDirOf(config);
    const intake = new Intake({
      ...this.#deps,
      memberDir: incoming,
      prepare: async () => {
        await this.#lock(true);
        await disk.makeDirectory(incoming);
      },
      objectionTo: async (rows, index) => own && objectionTo(own, await contentOf(rows, index, this.#signal), rows),
      onEnded: () => this.#timers.cancel(),
    });
    const { nodeID: memberId, clusterID: clusterId } = ids;
    const identity = { memberId, clusterId, serverVersion: ETCD_API_VERSION, peerUrls: config.advertisePeerUrls };
    const transport = await createTransport(identity, intake);
    try {
      while (intake.point === undefined && intake.objection === undefined) {
        if (intake.isReceiving) await this.#sleep(config.electionMs);
        else if (!(await this.#askDonors(ids, intake))) break;
      }
      // The donor gets its response first. Otherwise it would report a failure.
      await nextTurn(this.#deps.env);
    } finally {
      await transport.close();
      await intake.stop();
    }
    if (intake.objection === undefined) return intake.point;
    await disk.removeTree(incoming);
    throw new OwnDataError(
      `${intake.objection}. Nothing was changed. To keep this member's data, rebuild the other members from it. To give it up, ` +
        "use quorate rebuild --discard-own-data",
    );
  }

  /** One attempt. Returns false if no member knows these ids. */
  async #askDonors(ids: WalMetadata, intake: Intake): Promise<boolean> {
    const answers = await this.#search.ask(ids);
    const witnesses = witnessesAmong(answers);
    const reasons = answers.filter((answer) => typeof answer === "string");
    // A donor whose state does not arrive must not be the only one that is asked.
    const first = this.#donors % Math.max(1, witnesses.length);
    for (const { url } of [...witnesses.slice(first), ...witnesses.slice(0, first)]) {
      if (intake.isReceiving || intake.point !== undefined) return true;
      intake.failure = undefined;
      const asked = this.#ask(url, ids);
      intake.expect(asked.then(indexOf, () => undefined));
      const donation = await asked;
      if ("refusal" in donation) {
        reasons.push(`${url}: ${donation.refusal}`);
        continue;
      }
      const patience = Math.min(PATIENCE.first * 2 ** this.#donors++, PATIENCE.most);
      if (intake.point === undefined && intake.failure === undefined) {
        await this.#sleep(patience * this.#config.electionMs);
      }
      if (intake.isReceiving || intake.point !== undefined || intake.objection !== undefined) return true;
      await this.#waitFor(`${url}: ${intake.failure ?? "its state has not arrived at the peer URL of this member"}`);
      return true;
    }
    await this.#waitFor(reasons.join("; "), witnesses.length > 0 ? ADVICE.noState : ADVICE.unknown);
    return witnesses.length > 0 || intake.isReceiving;
  }

  async #ask(url: string, { clusterID, nodeID }: WalMetadata): Promise<Donation> {
    const path = `${HEAL_PATH}${hexId(clusterID)}/${hexId(nodeID)}`;
    try {
      const { status, body } = await this.#deps.askPeer(url, path, requestTimeoutMs(this.#config));
      const text = body.toString().trim();
      if (status === 200 && /^[1-9]\d*$/.test(text)) return { index: Number(text) };
      return { refusal: status === 404 ? "it is an etcd or Quorate 0.1, which cannot heal others" : text };
    } catch (error) {
      if (error instanceof PeerCallError) return { refusal: error.message };
      throw error;
    }
  }

  async #waitFor(reason: string, advice = ADVICE.noState): Promise<void> {
    const { env, log } = this.#deps;
    if (reason !== this.#logged.reason || env.now() - this.#logged.at >= REPEAT_MS) {
      this.#logged = { reason, at: env.now() };
      log.warn({ reason, advice }, "cannot heal yet");
    }
    await this.#sleep(this.#config.electionMs / 2);
  }

  /** Ends early when a transfer ends. Throws if the healing is aborted. */
  async #sleep(milliseconds: number): Promise<void> {
    const signal = this.#signal;
    const wake = (): void => this.#timers.cancel();
    signal.throwIfAborted();
    signal.addEventListener("abort", wake);
    await this.#timers.sleep(milliseconds);
    signal.removeEventListener("abort", wake);
    signal.throwIfAborted();
  }
}

function witnessesAmong(answers: readonly (Witness | string)[]): Witness[] {
  return answers.filter((answer) => typeof answer !== "string");
}

function indexOf(donation: Donation): number | undefined {
  return "index" in donation ? donation.index : undefined;
}
