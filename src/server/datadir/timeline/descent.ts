/** Where the data of a restored or forced cluster comes from. The cluster records it in its archive (src/server/archive/lineage.ts). */

/** The state of a timeline after one entry. */
export interface TimelinePoint {
  readonly history: string;
  readonly index: number;
}

export interface Descent {
  readonly parent: TimelinePoint;
  /** The timelines that nothing had replaced at the time of the restore, with their ends at that time. */
  readonly replaces: readonly TimelinePoint[];
}

/** The timeline file has room for two such lists. Further timelines stay in doubt. */
const MAX_POINTS = 24;
const POINT = /^([0-9a-f]{16}|branch-[0-9a-f]{16}-[0-9a-f]{8})@(\d{1,15})$/;

/** Such as "PARENT@12 PARENT@15 OTHER@7". */
export function descentText({ parent, replaces }: Descent): string {
  return [parent, ...replaces]
    .slice(0, MAX_POINTS)
    .map(({ history, index }) => `${history}@${index}`)
    .join(" ");
}

/**
 * For a cluster that continues with the data of a member, up to the entry `index`. In an archive, the new timeline replaces the former
 * one, unless that has later entries. If nobody was asked about such entries, the former timeline is only the parent.
 */
export function descentOf(
  former: { readonly id: string; readonly descent?: string | undefined },
  index: number,
  wasAsked = true,
): string {
  const parent = { history: former.id, index };
  // The former timeline may not have reached the archive yet.
  const earlier = parseDescent(former.descent)?.replaces ?? [];
  return descentText({ parent, replaces: wasAsked ? [parent, ...earlier] : earlier });
}

/** Returns undefined unless the value, which comes from a file or a peer, is such a text. */
export function parseDescent(value: unknown): Descent | undefined {
  const points: TimelinePoint[] = [];
  for (const word of typeof value === "string" ? value.split(" ", MAX_POINTS + 1) : []) {
    const [, timeline, index] = POINT.exec(word) ?? [];
    if (timeline === undefined || points.push({ history: timeline, index: Number(index) }) > MAX_POINTS)
      return undefined;
  }
  const [parent, ...replaces] = points;
  return parent && { parent, replaces };
}
