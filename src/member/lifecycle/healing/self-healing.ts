/** Decides when a member with --heal repairs its data: at its start, and for damage that it finds while it runs. */

import { AlarmRequestAlarmAction, AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { isStoreDamage } from "../../../../storage/store/errors.ts";
import type { Config } from "../../../config/config.ts";
import { ConfigError } from "../../../config/flag-values.ts";
import { asideNumbers, isDamage, LostDataError } from "../../../datadir/damaged-data.ts";
import { hasMark, MARKS, setMark } from "../../../datadir/markers.ts";
import { type MemberData, release } from "../../../datadir/member-data.ts";
import { memberDirOf } from "../../../datadir/state-files.ts";
import { withTimeout } from "../../../replica/timers.ts";
import type { Member, MemberDeps } from "../../member.ts";
import { type HealingDeps, heal, OwnDataError } from "./healing.ts";
import { PeerSearch } from "./peer-search.ts";
import { Waiting } from "./waiting.ts";

/** Former data is never deleted. A disk that is damaged this often needs a person, before the copies fill it. */
const MAX_COPIES = 10;
/** Repairs during one start. */
const MAX_ROUNDS = 3;
/** An empty member waits as long as others start or heal, and for this many further attempts. */
const SILENT_ATTEMPTS = 4;
/** A disk that hangs must not keep a damaged member running. */
const MARK_MS = 2_000;

export interface HealingPorts {
  /** The ports tell probes whether the member heals. */
  readonly setHealing?: (isHealing: boolean) => void;
}

export interface SelfHealingEvents {
  readonly onFatal: (reason: unknown) => void;
  /** The caller must end this life and open the next one. */
  readonly onReplaced: (why: string) => void;
}

export class SelfHealing {
  /** Set when this life must end because of damage. Resolves after `onFatal` or `onReplaced` was called. */
  ending: Promise<void> | undefined;
  readonly #config: Config;
  readonly #deps: HealingDeps & HealingPorts;
  readonly #events: SelfHealingEvents;
  #isOpen = false;
  #hasHealed = false;

  constructor(config: Config, deps: HealingDeps & HealingPorts, events: SelfHealingEvents) {
    this.#config = config;
    this.#deps = deps;
    this.#events = events;
  }

  /** Opens the data with `bootstrap`, after healing it if necessary. */
  async open(bootstrap: () => Promise<MemberData>, signal: AbortSignal): Promise<MemberData> {
    let found = await this.#examine(bootstrap, signal);
    // Damaged parts may have hidden another reason to heal.
    for (let round = 1; typeof found === "string"; round++) {
      const isPatched = await this.#heal(found, signal);
      found = await (isPatched && round < MAX_ROUNDS ? this.#examine(bootstrap, signal) : bootstrap());
    }
    this.#isOpen = true;
    if (found.machine.cluster.members().length > 1 && new PeerSearch(this.#config, this.#deps).isHopeless) {
      const [flag, more, risk] = this.#config.join
        ? ["--join", "", "would found a new cluster on an empty disk if no member reaches it"]
        : [
            "--initial-cluster",
            ", and set --initial-cluster-state=existing",
            "cannot heal, and would found a new cluster on an empty disk",
          ];
      this.#deps.log.warn(
        { advice: `list all members there${more}` },
        `${flag} names no other member, so this member ${risk}`,
      );
    }
    return found;
  }

  /** Replaces `onFatal`. A member that has only lost data goes on in this process. After other damage, the next start heals. */
  readonly onFatal = (error: unknown): void => {
    const fail = (): void => this.#events.onFatal(error);
    // Damage of the store needs no mark, because the next start checks that segment. It may have interrupted the apply of an entry.
    if (!isDamage(error) || (this.#isOpen && isStoreDamage(error))) fail();
    // While the data is opened, `bootstrap` rejects with the same error.
    else if (this.#isOpen)
      this.ending ??= this.#mark(error).then(error instanceof LostDataError ? this.#restart : fail, fail);
  };

  readonly #restart = (): void => this.#events.onReplaced("to heal");

  watch(data: MemberData): Pick<MemberDeps, "onLostEntries" | "onCorrupt" | "onDamagedLog"> {
    return {
      onDamagedLog: (error) => {
        this.ending ??= this.#mark(error).then(this.#restart, this.#events.onFatal);
      },
      onLostEntries: () => this.onFatal(new LostDataError("this member has lost log entries that it had acknowledged")),
      onCorrupt: () => {
        // The alarm is in the data, so it needs no mark. The timer lets the apply of its entry end first.
        if (isNamedCorrupt(data)) this.#deps.env.setTimer(this.#restart, 0);
      },
    };
  }

  /** The alarm was about the former store. If the new one differs, too, the next comparison raises it again. */
  started(member: Member, data: MemberData): void {
    if (!this.#hasHealed || !isNamedCorrupt(data)) return;
    const alarm = { action: AlarmRequestAlarmAction.DEACTIVATE, memberID: data.memberId, alarm: AlarmType.CORRUPT };
    member.ready
      .then(() => member.propose({ alarm }))
      .catch((error: unknown) => {
        const advice = "if it stays, run etcdctl alarm disarm";
        this.#deps.log.warn({ error: String(error), advice }, "could not disarm the alarm CORRUPT");
      });
  }

  /** Returns the data, or why it must be healed. */
  async #examine(bootstrap: () => Promise<MemberData>, signal: AbortSignal): Promise<MemberData | string> {
    for (const mark of [MARKS.lostEntries, MARKS.damagedLog]) {
      if (await hasMark(this.#deps.disk, this.#config, mark))
        return "it found its data damaged or incomplete while it ran";
    }
    let data: MemberData;
    try {
      data = await bootstrap();
    } catch (error) {
      if (isDamage(error)) return error.message;
      if (error instanceof ConfigError && (await this.#hasLostItsDisk(signal)))
        return "it has run before, and has no data";
      throw error;
    }
    if (!isNamedCorrupt(data)) return data;
    await release(data);
    return "the alarm CORRUPT names it";
  }

  /** The first start of a member fails early if the members have changed since --initial-cluster was written, or heal too. */
  async #hasLostItsDisk(signal: AbortSignal): Promise<boolean> {
    if ((await this.#deps.disk.list(memberDirOf(this.#config))).length > 0) return false;
    const search = new PeerSearch(this.#config, this.#deps);
    const waiting = new Waiting(this.#config, this.#deps, signal);
    const isExisting = this.#config.initialClusterState === "existing" && !search.isHopeless;
    for (let silent = 0; ; silent = search.hasMetBusyMember ? 0 : silent + 1) {
      const answers = await search.ask();
      const witnesses = answers.filter((answer) => typeof answer !== "string");
      if (witnesses.length > 0 || !isExisting || silent === SILENT_ATTEMPTS) {
        return witnesses.some(({ own }) => own.clientURLs.length > 0);
      }
      await waiting.forPeers(answers.join("; "), "witness");
    }
  }

  /** Returns whether only damaged parts were replaced. */
  async #heal(cause: string, signal: AbortSignal): Promise<boolean> {
    const { disk, log } = this.#deps;
    const { length } = await asideNumbers(disk, this.#config);
    if (length >= MAX_COPIES) {
      throw new ConfigError(
        `this member does not heal again, because it has ${length} directories damaged-N in ${this.#config.dataDir} or ` +
          `its --wal-dir: check the disk, and delete them; nothing was changed. The reason to heal: ${cause}`,
      );
    }
    this.#deps.setHealing?.(true);
    try {
      this.#hasHealed = await heal(this.#config, this.#deps, cause, signal);
      return !this.#hasHealed;
    } catch (error) {
      if (!(error instanceof OwnDataError)) throw error;
      // The member must run, so that the operator can compare its data and copy it.
      log.error({ reason: error.message }, "this member does not heal, because it may have the last copy of some data");
      return false;
    } finally {
      this.#deps.setHealing?.(false);
    }
  }

  #mark(error: Error): Promise<void> {
    const { env, disk } = this.#deps;
    const mark = error instanceof LostDataError ? MARKS.lostEntries : MARKS.damagedLog;
    return withTimeout(env, setMark(disk, this.#config, mark), MARK_MS, new Error("the disk hangs"));
  }
}

function isNamedCorrupt({ machine, memberId }: MemberData): boolean {
  return machine.alarms.list(AlarmType.CORRUPT).some(({ memberID }) => memberID === memberId);
}
