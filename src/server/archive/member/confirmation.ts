import type { TimelinePoint } from "../../datadir/timeline/descent.ts";
import { listAll } from "../archive.ts";
import { idsIn, REGISTER } from "../lineage.ts";
import { sealsOf } from "../objects.ts";
import type { Context } from "./context.ts";
import type { Report } from "./report.ts";

/** How often a follower looks: while the archive grows, and while it does not. */
const BUSY_MS = 300_000;
const IDLE_MS = 3_600_000;
/** A network file system may show a folder as it was a minute ago. */
const CACHE_MS = 70_000;

/** A follower confirms that it sees what the leader has shipped. The same URL can lead to a different place on each machine. */
export class Confirmation {
  readonly #context: Context;
  #seesOtherArchive = false;
  #confirmed = { term: 0, index: 0, at: 0 };
  #lookedAt = 0;
  /** A seal of the leader that this member has not found. It keeps looking for the same seal, less and less often. */
  #missing: { readonly point: TimelinePoint; readonly since: number } | undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  get seesOtherArchive(): boolean {
    return this.#seesOtherArchive;
  }

  withdrawDoubt(): void {
    this.#seesOtherArchive = false;
    this.#context.problems.set("unseen", undefined);
  }

  async confirm({ archiveId, sealed }: Report): Promise<void> {
    const { archive, problems, replicator } = this.#context;
    const [now, { term }, last] = [replicator.env.now(), replicator.role, this.#confirmed];
    if (sealed === undefined || archiveId === undefined) return;
    if (term === last.term && now - last.at < (sealed.index === last.index ? IDLE_MS : BUSY_MS)) return;
    if (this.#missing && now - this.#lookedAt < Math.min(BUSY_MS, (now - this.#missing.since) / 4)) return;
    this.#lookedAt = now;
    if (this.#missing?.point.history !== sealed.history) this.#missing = undefined;
    const point = this.#missing?.point ?? sealed;
    const ids = idsIn(await listAll(archive, REGISTER));
    checkArchiveId(this.#context, ids);
    if (!(await sealsOf(archive, point.history, point.index - 1).next()).done) {
      this.#confirmed = { term, index: point.index, at: now };
      this.#missing = undefined;
      return this.withdrawDoubt();
    }
    this.#missing ??= { point, since: now };
    if (ids.includes(archiveId) && now - this.#missing.since < CACHE_MS) return;
    const found = ids.includes(archiveId) ? "an older copy of it" : ids[0] ? `the archive ${ids[0]}` : "none";
    this.#seesOtherArchive = true;
    problems.set(
      "unseen",
      `the leader writes to the archive ${archiveId}, and this member finds ${found} at ${archive.url}: all members must ` +
        "share one directory or bucket",
    );
  }
}

/** Reports if the URL no longer leads to the archive that this member has first seen there. `ids` are those in the register. */
export function checkArchiveId({ problems, state }: Context, ids: readonly string[]): void {
  state.archiveId ??= ids[0];
  const isReplaced = state.archiveId !== undefined && !ids.includes(state.archiveId);
  const text =
    `the archive ${state.archiveId} with the earlier points in time is no longer at this URL: mount it again, or restart the ` +
    "members if it was emptied on purpose";
  problems.set("replaced", isReplaced ? text : undefined);
}
