import { AlarmRequest, AlarmRequestAlarmAction, AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { hexId } from "../../../api/ids.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { NospaceNote } from "../../datadir/files/markers.ts";
import type { Scope } from "../../replication/scope.ts";
import type { Command } from "../../state/command.ts";
import type { Alarms, Cluster } from "../../state/machine.ts";

export interface NospaceAlarmDeps {
  readonly scope: Scope;
  readonly log: Logger;
  readonly memberId: bigint;
  readonly alarms: Alarms;
  readonly note: NospaceNote;
  readonly propose: (command: Command) => Promise<unknown>;
  /** See Config.autoDisarmNospace. */
  readonly autoDisarm: boolean | undefined;
  readonly cluster: Pick<Cluster, "member" | "isRemoved">;
}

/**
 * Raises this member's alarm NOSPACE, and knows which alarms the member may clear. By default, these are an alarm that it
 * has raised itself, the alarms of removed members, and those that a restore has brought along. So an alarm with which an
 * operator keeps the cluster read-only stays. The alarms of other members stay too, because only they know their sizes and quotas.
 */
export class NospaceAlarm {
  readonly #deps: NospaceAlarmDeps;
  #raising: Promise<void> | undefined;
  #noting: Promise<void> = Promise.resolve();
  #wasOwnActive: boolean;

  constructor(deps: NospaceAlarmDeps) {
    this.#deps = deps;
    this.#wasOwnActive = this.isOwnActive;
  }

  /** Whether this member has the alarm, or a member whose alarm stops the writes of the cluster. */
  get isActive(): boolean {
    return this.#deps.alarms.isActive(AlarmType.NOSPACE, this.#deps.memberId);
  }

  get isOwnActive(): boolean {
    return this.isActive && this.#alarmed().includes(this.#deps.memberId);
  }

  get mayClearOwn(): boolean {
    return this.isOwnActive && (this.#deps.autoDisarm ?? this.#deps.note.isSet);
  }

  /** Whether the note is set without an alarm. The alarm was cleared or never committed, or this member is behind. */
  get hasUnusedNote(): boolean {
    return this.#deps.note.isSet && this.#raising === undefined && !this.isOwnActive;
  }

  /** Called after every applied entry. An alarm that an operator raises after a cleared one is not this member's. */
  applied(): void {
    const wasActive = this.#wasOwnActive;
    this.#wasOwnActive = this.isOwnActive;
    if (wasActive && !this.#wasOwnActive) void this.note(false);
  }

  /** Records whether the alarm of this member is due to its own lack of space. Never rejects. */
  note(isSet: boolean): Promise<void> {
    const { note, log } = this.#deps;
    if (this.#deps.scope.hasEnded) return this.#noting;
    this.#noting = note.set(isSet).catch((error: unknown) => {
      log.warn({ error: String(error) }, "could not record who raised the alarm NOSPACE");
    });
    return this.#noting;
  }

  /** Resolves when the note is written. After the end of the scope, no further write begins. */
  settled(): Promise<void> {
    return this.#noting;
  }

  /** Raises the alarm once for all callers. `explain` logs the cause. Resolves when the attempt has ended. */
  async raise(explain: () => void): Promise<void> {
    if (this.isOwnActive || this.#deps.scope.hasEnded) return;
    this.#raising ??= this.#raise(explain).finally(() => {
      this.#raising = undefined;
    });
    await this.#raising;
  }

  async #raise(explain: () => void): Promise<void> {
    explain();
    await this.note(true);
    await this.#propose(AlarmRequestAlarmAction.ACTIVATE, this.#deps.memberId, "failed to raise the alarm NOSPACE");
  }

  clearOwn(): Promise<void> {
    return this.#propose(AlarmRequestAlarmAction.DEACTIVATE, this.#deps.memberId, "failed to clear the alarm NOSPACE");
  }

  /**
   * The members whose alarms this member is to clear for them, because they no longer exist. Any other id that is no
   * member is from an operator.
   */
  get orphans(): readonly bigint[] {
    const { autoDisarm, cluster, note } = this.#deps;
    if (autoDisarm === false) return [];
    return this.#alarmed().filter((id) =>
      autoDisarm === true || note.isRestored(id) ? cluster.member(id) === undefined : cluster.isRemoved(id),
    );
  }

  async clearOrphans(): Promise<void> {
    const { log } = this.#deps;
    for (const id of this.orphans) {
      log.info({ "alarmed-member-id": hexId(id) }, "clearing the alarm NOSPACE of a member that no longer exists");
      await this.#propose(AlarmRequestAlarmAction.DEACTIVATE, id, "failed to clear an alarm NOSPACE");
    }
  }

  async #propose(action: number, memberID: bigint, failure: string): Promise<void> {
    try {
      await this.#deps.propose({ alarm: AlarmRequest.create({ action, memberID, alarm: AlarmType.NOSPACE }) });
    } catch (error) {
      // For example, there is no leader now. The next check tries again.
      this.#deps.log.warn({ error: String(error) }, failure);
    }
  }

  #alarmed(): bigint[] {
    return this.#deps.alarms.list(AlarmType.NOSPACE).map(({ memberID }) => memberID);
  }
}
