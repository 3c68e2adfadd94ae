import { hexId } from "../../api/ids.ts";
import { SETTINGS } from "../../config/settings-question.ts";
import { optional, shape, text } from "../../platform/json-shape.ts";
import type { Context } from "./context.ts";
import type { Notes } from "./notes.ts";
import { askPeer, reportOf } from "./report.ts";

/** A peer that is connected but has not told its retention is asked again after this long. */
const RETRY_MS = 10_000;

/** It stops only the pruning. The backup goes on. */
export class UnknownRetentionError extends Error {}

/**
 * A deletion cannot be undone, so the archive is pruned by the longest --archive-retention of all members. Every member notes the
 * retentions of its peers, so that a peer still counts while it is down.
 */
export class Retentions {
  readonly #context: Context;
  readonly #notes: Notes;
  /** A flag changes only with a restart, which shows as a new connection. So one answer for each connection is enough. */
  readonly #questions = new Map<bigint, { readonly connectedAt: number; againAt: number }>();

  constructor(context: Context, notes: Notes) {
    this.#context = context;
    this.#notes = notes;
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
    await Promise.all(this.#peers.map(({ id }) => this.#ask(id)));
  }

  /** Called once per heartbeat interval. */
  tick(): void {
    const { env, transport } = this.#context.replicator;
    for (const { id } of this.#peers) {
      const connectedAt = transport.activeSince(id);
      const last = this.#questions.get(id);
      if (connectedAt === undefined || (last?.connectedAt === connectedAt && env.now() < last.againAt)) continue;
      const question = { connectedAt, againAt: Number.POSITIVE_INFINITY };
      this.#questions.set(id, question);
      void this.#ask(id).then((hasTold) => {
        if (!hasTold) question.againAt = env.now() + RETRY_MS;
      });
    }
  }

  get #peers() {
    const { machine, memberId } = this.#context.replicator;
    return machine.cluster.members().filter(({ id }) => id !== memberId);
  }

  get #unknownPeers() {
    return this.#peers.filter(({ id }) => this.#notes.retentionOf(id) === undefined);
  }

  async #ask(peer: bigint): Promise<boolean> {
    let ms = (await reportOf(this.#context, peer))?.retentionMs;
    if (ms === undefined) {
      const outcome = await askPeer(this.#context, peer, SETTINGS);
      if (outcome.kind === "answered") ms = retentionInSettings(outcome.answer.settings);
    }
    if (ms !== undefined) this.#notes.setRetention(peer, ms);
    return ms !== undefined;
  }
}

type Settings = Partial<Record<"archive" | "archive-read-only" | "archive-retention", string>>;
const isSettings = shape<Settings>({
  archive: text,
  "archive-read-only": optional(text),
  "archive-retention": optional(text),
});

/**
 * Reads the shared settings of a peer whose report has no retention: it runs 0.4.0, or does not write to an archive. Returns 0 in
 * the second case, and undefined if the answer does not say.
 */
export function retentionInSettings(settings: unknown): number | undefined {
  if (!isSettings(settings)) return undefined;
  if (settings.archive === "none" || settings["archive-read-only"] === "true") return 0;
  const seconds = /^(\d{1,12}(?:\.\d+)?)s$/.exec(settings["archive-retention"] ?? "")?.[1];
  return seconds === undefined ? undefined : Math.ceil(1_000 * Number(seconds));
}
