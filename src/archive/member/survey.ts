import { type HistoryPoint, parseDescent } from "../../datadir/history/descent.ts";
import type { History } from "../../datadir/history/history-file.ts";
import { choicesText, pointText } from "../catalog.ts";
import {
  addRecord,
  endOfHistory,
  impliedRecords,
  isLost,
  type LineageRecord,
  provesObjects,
  withId,
} from "../lineage.ts";
import { historyIdOf, logsOf, newBranch } from "../objects.ts";
import { type Overview, openHistories, readOverview, type Tip } from "../overview.ts";
import type { Context } from "./context.ts";
import type { Ownership, OwnLog } from "./own-log.ts";
import { reportsOfPeers } from "./report.ts";

/** A peer whose log reaches further back gets this many election timeouts to say that the archive is the cluster's own. */
const PATIENT_ELECTIONS = 10;
/** A leader without a recipient looks this seldom whether the archive is still encrypted. */
const REFUSAL_MS = 600_000;

export const NO_RECIPIENT =
  "the archive is encrypted, so this member uploads nothing without --archive-recipient: add that, or choose another --archive";

/** The place of this cluster in the archive. */
export interface Place {
  readonly overview: Overview;
  readonly history: string;
  /** Undefined if the history has no objects yet. */
  readonly tip: Tip | undefined;
  /** The leader must write it before any object. */
  readonly record: LineageRecord | undefined;
  /** The archive may have this cluster's log, but this member cannot tell. */
  readonly isUnsure: boolean;
}

/** Finds the history that this cluster continues, and reports other writers. */
export class Surveyor {
  /** The id that the archive had when this member first saw one. */
  archiveId: string | undefined;
  readonly #context: Context;
  readonly #ownLog: OwnLog;
  /** The name for a new branch. It stays the same while attempts to begin one fail. */
  #branch: string | undefined;
  #refusesUntil = 0;
  #unsureSince: number | undefined;

  constructor(context: Context, ownLog: OwnLog) {
    this.#context = context;
    this.#ownLog = ownLog;
  }

  /** Changes nothing in the archive. */
  async survey(): Promise<Place> {
    const { archive, problems } = this.#context;
    const own = this.#context.history();
    if (own === undefined) {
      throw new Error("the cluster has no history id yet: it gets one when all members run, and none is etcd or older");
    }
    const overview = await readOverview(archive);
    this.checkId(overview.ids);
    const place = await this.#placeIn(overview, own);
    const { tips, records } = overview;
    const { history, tip, record } = place;
    const isEncrypted = (tip ? [tip] : openHistories(tips, records)).some((each) => each.isEncrypted);
    problems.set("recipient", isEncrypted && !archive.encrypts ? NO_RECIPIENT : undefined);
    const rivals = openHistories(tips, record ? [...records, record] : records, history).filter(
      (each) => each.history !== history,
    );
    if (!place.isUnsure || this.#isOutOfPatience) problems.set("rival", this.#rivalText(place, rivals));
    return place;
  }

  checkId(ids: readonly string[]): void {
    this.archiveId ??= ids[0];
    const text =
      `the archive ${this.archiveId} with the earlier moments is no longer at this URL: mount it again, or restart the ` +
      "members if it was emptied on purpose";
    this.#context.problems.set(
      "replaced",
      this.archiveId === undefined || ids.includes(this.archiveId) ? undefined : text,
    );
  }

  /** For the leader: surveys, and writes what must precede an upload. */
  async claim(): Promise<Place> {
    const { archive, problems, replica } = this.#context;
    if (replica.env.now() < this.#refusesUntil) throw new Error(NO_RECIPIENT);
    const mayGiveUp = this.#isOutOfPatience;
    const place = await this.survey();
    this.#unsureSince = place.isUnsure ? (this.#unsureSince ?? replica.env.now()) : undefined;
    if (problems.get("recipient") !== undefined) {
      this.#refusesUntil = replica.env.now() + REFUSAL_MS;
      throw new Error(NO_RECIPIENT);
    }
    if (place.isUnsure && !mayGiveUp)
      throw new Error("the log does not reach back to the end of the archive; asking the peers");
    let register = await withId(archive, place.overview, replica.env);
    this.archiveId ??= register.ids[0];
    if (place.record !== undefined) {
      // The last member of a lost cluster must not dispute its successor.
      await replica.confirmLeadership();
      register = await addRecord(archive, register, place.record);
    }
    return { ...place, overview: { ...place.overview, ...register } };
  }

  get #isOutOfPatience(): boolean {
    const { env, config } = this.#context.replica;
    return this.#unsureSince !== undefined && env.now() - this.#unsureSince >= PATIENT_ELECTIONS * config.electionMs;
  }

  async #placeIn(overview: Overview, own: History): Promise<Place> {
    const { writer, replica } = this.#context;
    const { tips, records } = overview;
    const open = openHistories(tips, records);
    const family = tips
      .filter((tip) => historyIdOf(tip.history) === own.id && !isLost(tip))
      .sort((a, b) => b.last.index - a.last.index);
    const isRecorded = (history: string) => records.some((record) => record?.history === history);
    let isUnsure = false;
    for (const tip of family) {
      const ownership = await this.#ownershipOf(tip);
      isUnsure ||= ownership === "unknown";
      if (ownership !== "own") continue;
      const { history } = tip;
      const implied = impliedRecords(tips, records).find((record) => record.history === history);
      // Other clusters look only at the register. So a record follows the first base, and each claim to replace this history.
      const last = records.findLast(
        (each) => each && [each, ...each.replaces].some((named) => named.history === history),
      );
      const isKnown = last?.history === history && provesObjects(last);
      const record = isKnown ? undefined : { history, event: "running", writer, replaces: implied?.replaces ?? [] };
      return { overview, history, tip, record, isUnsure: false };
    }
    const [stranger] = family;
    if (stranger === undefined) {
      const record = isRecorded(own.id) ? undefined : this.#firstRecord(own, open);
      return { overview, history: own.id, tip: undefined, record, isUnsure };
    }
    if (this.#branch === undefined || family.some(({ history }) => history === this.#branch)) {
      this.#branch = newBranch(own.id, replica.env);
    }
    const history = this.#branch;
    const record = isRecorded(history)
      ? undefined
      : { history, event: "branched", writer, parent: await this.#forkIn(family), replaces: [] };
    return { overview, history, tip: undefined, record, isUnsure };
  }

  async #ownershipOf({ history, last, lastSealed }: Tip): Promise<Ownership> {
    const ownership = await this.#ownLog.ownership(history, last);
    if (ownership !== "unknown") return ownership;
    for (const report of await reportsOfPeers(this.#context)) this.#ownLog.learn(report);
    // An outage may have begun between an upload and its seal.
    const isUnfinished = lastSealed !== undefined && "first" in last && last.first <= lastSealed.index + 1;
    return await this.#ownLog.ownership(history, isUnfinished ? lastSealed : last);
  }

  /** Returns the last archived entry that this cluster shares with the others of its history id. The index is 0 if it is unknown. */
  async #forkIn(family: readonly Tip[]): Promise<HistoryPoint> {
    const { archive, wal, replica } = this.#context;
    let fork = { history: (family[0] as Tip).history, index: 0 };
    // Comparing an object reads the log, so only the recent ones are compared.
    for (const { history, bases } of family) {
      const base = bases.findLast(({ index }) => index <= replica.machine.appliedIndex);
      if (base && base.index > fork.index && (await this.#ownLog.ownership(history, base)) === "own")
        fork = { history, index: base.index };
      for await (const log of logsOf(archive, history, Math.max(fork.index, wal.firstIndex))) {
        if ((await this.#ownLog.ownership(history, log)) !== "own") break;
        fork = { history, index: log.index };
      }
    }
    return fork;
  }

  #firstRecord({ id, origin, descent }: History, open: readonly Tip[]): LineageRecord {
    const { writer, replica, archive } = this.#context;
    const record = { history: id, event: origin, writer, replaces: [], ...parseDescent(descent) };
    const [former, ...others] = open.filter(({ history }) => historyIdOf(history) === record.parent?.history);
    if (origin !== "forced" || record.parent === undefined || former === undefined || others.length > 0) return record;
    // The operator has declared the former cluster lost, so it is replaced with all that it has shipped.
    const parent = { history: former.history, index: record.parent.index };
    if (former.last.index > parent.index) {
      const advice = `\`quorate recover ${archive.url} --history ${former.history}\` brings their keys back`;
      replica.log.warn(
        { "up-to": pointText(former.last), advice },
        "the archive has writes that the forced cluster lacks",
      );
    }
    return { ...record, parent, replaces: [endOfHistory(former)] };
  }

  #rivalText({ history, tip }: Place, rivals: readonly Tip[]): string | undefined {
    if (rivals.length === 0) return undefined;
    const isBranch = rivals.some((rival) => historyIdOf(rival.history) === historyIdOf(history));
    const cause = isBranch
      ? "the cluster was cloned, its members run on older copies of their data, or it ran for long without the archive"
      : "another cluster uses or has used the same URL";
    // Each member draws its own name for a branch, and only the leader's counts.
    const name = tip === undefined && history === this.#branch && !this.#context.replica.isLeader ? "ID" : history;
    return (
      `the archive also has ${choicesText(rivals.slice(-3))}, because ${cause}. Nothing restores it unattended. If this ` +
      `cluster is the right one, stop the other and run \`quorate archive choose ${this.#context.archive.url} --history ${name}\``
    );
  }
}
