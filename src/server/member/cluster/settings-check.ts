import { hexId } from "../../../api/ids.ts";
import type { SettingsAnswer } from "../../config/settings-question.ts";
import { MAX_SETTING_LENGTH, type SharedSettings } from "../../config/shared-settings.ts";
import type { KnownPeers, PeerFacts } from "../../replication/known-peers.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";

const MAX_CLOCK_OFFSET_MS = 1_000;

export interface PeerSettings {
  readonly id: bigint;
  /** Only those that this member has, too. */
  readonly settings: SharedSettings;
  /** The peer's clock is at least this far ahead. Negative if it is behind. */
  readonly clockOffsetMs: number;
  /** Names of flags, and "clock". */
  readonly differing: readonly string[];
}

/** Compares the settings and the clock of this member with those of its peers. It refuses nothing, so a rolling change works. */
export class SettingsCheck implements Part {
  readonly own: () => SharedSettings;
  readonly #replicator: Replicator;
  readonly #known: KnownPeers;
  readonly #compared = new WeakMap<PeerFacts, PeerSettings>();
  /** For each peer, the differences that are in the log. They outlast a connection. */
  readonly #logged = new Map<bigint, Set<string>>();

  constructor(replicator: Replicator, known: KnownPeers, own: () => SharedSettings) {
    this.#replicator = replicator;
    this.#known = known;
    known.onTold(() => this.#compareNewAnswers());
    this.own = own;
  }

  /** This setting is reported, but may differ between members. */
  heals(): boolean {
    return this.#replicator.config.heal;
  }

  hasReplicaFlag(): boolean {
    return this.#replicator.config.join?.asReplica === true;
  }

  peers(): PeerSettings[] {
    return this.#known.all().flatMap((facts) => this.#compared.get(facts) ?? []);
  }

  /** Serves SETTINGS. */
  answer(): SettingsAnswer {
    const { env, memberId } = this.#replicator;
    const settings = Object.fromEntries(this.own());
    return { member: hexId(memberId), settings, now: env.wallClock() };
  }

  ticked(): void {
    const { cluster } = this.#replicator.machine;
    for (const id of this.#logged.keys()) if (cluster.member(id) === undefined) this.#logged.delete(id);
    this.#compareNewAnswers();
  }

  #compareNewAnswers(): void {
    const { cluster } = this.#replicator.machine;
    for (const facts of this.#known.all()) {
      // The log needs the name, which a new member announces later.
      if (!this.#compared.has(facts) && cluster.member(facts.id)?.name) this.#compared.set(facts, this.#compare(facts));
    }
  }

  #compare({ id, settings: told, aheadMs, errorMs }: PeerFacts): PeerSettings {
    const { log, machine } = this.#replicator;
    const logged = this.#logged.get(id) ?? new Set();
    this.#logged.set(id, logged);
    // A slow answer is no offset.
    const clockOffsetMs = Math.round(aheadMs > errorMs ? aheadMs - errorMs : Math.min(0, aheadMs + errorMs));

    const about = { "remote-peer-id": hexId(id), "remote-peer-name": machine.cluster.member(id)?.name };
    const differing: string[] = [];
    const report = (setting: string, differs: boolean, values: object): void => {
      const fields = { ...about, setting, ...values };
      if (differs) {
        if (!logged.has(setting)) log.warn(fields, "a setting differs between members");
        logged.add(setting);
        differing.push(setting);
        this.#known.askSoon(id);
      } else if (logged.delete(setting)) log.info(fields, "a setting no longer differs between members");
    };
    const settings = new Map<string, string>();
    for (const [setting, own] of this.own()) {
      const value = told[setting];
      if (typeof value !== "string" || value.length > MAX_SETTING_LENGTH) continue;
      settings.set(setting, value);
      report(setting, value !== own, { "local-value": own, "remote-value": value });
    }
    report("clock", Math.abs(clockOffsetMs) > MAX_CLOCK_OFFSET_MS, { "remote-ahead-ms": clockOffsetMs });
    return { id, settings, clockOffsetMs, differing };
  }
}
