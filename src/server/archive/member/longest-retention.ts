import * as v from "valibot";
import { hexId } from "../../../api/ids.ts";
import { objectOf } from "../../../platform/schemas.ts";
import type { PeerFacts } from "../../replication/known-peers.ts";
import type { Context } from "./context.ts";
import type { Notes } from "./notes.ts";

/** It stops only the pruning. The backup goes on. */
export class UnknownRetentionError extends Error {}

/**
 * A deletion cannot be undone, so the archive is pruned by the longest --archive-retention of all members. Every member notes the
 * retentions of its peers, so that a peer still counts while it is down.
 */
export class Retentions {
  readonly #context: Context;
  readonly #notes: Notes;

  constructor(context: Context, notes: Notes) {
    this.#context = context;
    this.#notes = notes;
    context.peers.onTold((facts) => this.#note(facts));
  }

  get longestKnownMs(): number {
    const ofPeers = this.#peers.map(({ id }) => this.#notes.retentionOf(id) ?? 0);
    return Math.max(this.#context.settings.retentionMs, ...ofPeers);
  }

  get areAllKnown(): boolean {
    return this.#unknownPeers.length === 0;
  }

  /** Throws if a member has never told its retention, which may be the longest. */
  requireAll(): void {
    if (this.areAllKnown) return;
    const names = this.#unknownPeers.map(({ id, name }) => name || hexId(id)).join(", ");
    throw new UnknownRetentionError(
      `old objects are not pruned, because the --archive-retention of ${names} is unknown: start, upgrade or remove that member`,
    );
  }

  async askAll(): Promise<void> {
    for (const facts of await this.#context.peers.askAfresh()) this.#note(facts);
  }

  get #peers() {
    const { machine, memberId } = this.#context.replicator;
    return machine.cluster.members().filter(({ id }) => id !== memberId);
  }

  get #unknownPeers() {
    return this.#peers.filter(({ id }) => this.#notes.retentionOf(id) === undefined);
  }

  #note({ id, settings }: PeerFacts): void {
    const ms = retentionInSettings(settings);
    if (ms !== undefined) this.#notes.setRetention(id, ms);
  }
}

type Settings = Partial<Record<"archive" | "archive-read-only" | "archive-retention", string>>;
const settingsSchema = objectOf<Settings>({
  archive: v.string(),
  "archive-read-only": v.optional(v.string()),
  "archive-retention": v.optional(v.string()),
});

/** Returns 0 for a peer that does not write to an archive, and undefined if its settings do not say. */
export function retentionInSettings(settings: unknown): number | undefined {
  if (!v.is(settingsSchema, settings)) return undefined;
  if (settings.archive === "none" || settings["archive-read-only"] === "true") return 0;
  const seconds = /^(\d{1,12}(?:\.\d+)?)s$/.exec(settings["archive-retention"] ?? "")?.[1];
  return seconds === undefined ? undefined : Math.ceil(1_000 * Number(seconds));
}
