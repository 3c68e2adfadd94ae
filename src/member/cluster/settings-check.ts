import { hexId } from "../../api/ids.ts";
import { SETTINGS, type SettingsAnswer } from "../../config/settings-question.ts";
import { MAX_SETTING_LENGTH, type SharedSettings } from "../../config/shared-settings.ts";
import { ask, whyUnanswered } from "../../peer/question.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";

const CHECK_MS = 1_000;
/** Flags change only with a restart, which shows as a new connection. CA files and clocks change at any time. */
const POLL_MS = 60_000;
/** The pause after a difference or a failure, and the timeout of a request. */
const RETRY_MS = 10_000;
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

interface Peer {
  activeSince?: number | undefined;
  nextAt: number;
  /** Undefined while the peer is down, and if it does not tell its settings. */
  told?: PeerSettings | undefined;
  /** The differences that are in the log. They outlast a connection. */
  readonly logged: Set<string>;
}

/** Compares the settings and the clock of this member with those of its peers. It refuses nothing, so a rolling change works. */
export class SettingsCheck implements Part {
  readonly own: () => SharedSettings;
  readonly #replicator: Replicator;
  readonly #peers = new Map<bigint, Peer>();
  #checkAt = 0;

  constructor(replicator: Replicator, own: () => SharedSettings) {
    this.#replicator = replicator;
    this.own = own;
  }

  /** This setting is reported, but may differ between members. */
  heals(): boolean {
    const { heal, forceNewCluster } = this.#replicator.config;
    return heal && !forceNewCluster;
  }

  peers(): PeerSettings[] {
    return [...this.#peers.values()].flatMap(({ told }) => told ?? []);
  }

  /** Serves SETTINGS. */
  answer(): SettingsAnswer {
    const { env, memberId } = this.#replicator;
    return { member: hexId(memberId), settings: Object.fromEntries(this.own()), now: env.wallClock() };
  }

  ticked(): void {
    const { env, log, machine, memberId, transport } = this.#replicator;
    if (env.now() < this.#checkAt) return;
    this.#checkAt = env.now() + CHECK_MS;
    for (const id of this.#peers.keys()) if (machine.cluster.member(id) === undefined) this.#peers.delete(id);
    for (const { id, name } of machine.cluster.members()) {
      // The log needs the name, which a new member announces later.
      if (id === memberId || name === "") continue;
      const activeSince = transport.activeSince(id);
      const last = this.#peers.get(id) ?? { nextAt: 0, logged: new Set() };
      // With a new record, a late answer of the peer's former process is not reported.
      const peer: Peer = last.activeSince === activeSince ? last : { activeSince, nextAt: 0, logged: last.logged };
      this.#peers.set(id, peer);
      if (activeSince === undefined || env.now() < peer.nextAt) continue;
      peer.nextAt = env.now() + POLL_MS;
      this.#compare(id, peer).catch((error: unknown) => {
        peer.told = undefined;
        peer.nextAt = env.now() + RETRY_MS;
        log.debug({ "remote-peer-id": hexId(id), error: String(error) }, "could not get the settings of a member");
      });
    }
  }

  async #compare(id: bigint, peer: Peer): Promise<void> {
    const { env, log, machine, transport } = this.#replicator;
    const sentAt = env.now();
    const outcome = await ask(transport, id, SETTINGS, { timeoutMs: RETRY_MS });
    peer.told = undefined;
    if (outcome.kind === "unsupported") return;
    if (outcome.kind !== "answered") throw new Error(whyUnanswered(outcome));
    const { answer } = outcome;
    // The peer has read its clock at some time during the request, so a slow answer is no offset.
    const ahead = answer.now - env.wallClock();
    const clockOffsetMs = Math.round(ahead > 0 ? ahead : Math.min(0, ahead + env.now() - sentAt));

    const about = { "remote-peer-id": hexId(id), "remote-peer-name": machine.cluster.member(id)?.name };
    const differing: string[] = [];
    const report = (setting: string, differs: boolean, values: object): void => {
      const fields = { ...about, setting, ...values };
      if (differs) {
        if (!peer.logged.has(setting)) log.warn(fields, "a setting differs between members");
        peer.logged.add(setting);
        differing.push(setting);
        peer.nextAt = env.now() + RETRY_MS;
      } else if (peer.logged.delete(setting)) log.info(fields, "a setting no longer differs between members");
    };
    const settings = new Map<string, string>();
    for (const [setting, own] of this.own()) {
      const value = answer.settings[setting];
      if (typeof value !== "string" || value.length > MAX_SETTING_LENGTH) continue;
      settings.set(setting, value);
      report(setting, value !== own, { "local-value": own, "remote-value": value });
    }
    report("clock", Math.abs(clockOffsetMs) > MAX_CLOCK_OFFSET_MS, { "remote-ahead-ms": clockOffsetMs });
    peer.told = { id, settings, clockOffsetMs, differing };
  }
}
