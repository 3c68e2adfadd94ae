/** Where each timeline of an archive ends. Unlike a catalog, this lists only the recent objects and keeps few of them. */
import { type Archive, ENCRYPTED } from "./archive.ts";
import {
  type Extent,
  lineageOf,
  NOTHING,
  type Records,
  type Register,
  readRegister,
  readTimelines,
} from "./lineage.ts";
import {
  type ArchiveObject,
  type Base,
  basesOf,
  continues,
  type LogObject,
  logsOf,
  type Sealed,
  sealsOf,
} from "./objects.ts";

export interface Tip extends Extent {
  /** Only the newest one has its seal. */
  readonly bases: readonly Base[];
  /** The end of the log that follows the newest base without a hole, and the number of its objects. Undefined without a base. */
  readonly end: ArchiveObject | undefined;
  readonly objects: number;
  readonly last: Base | LogObject;
  readonly lastSealed: Sealed | undefined;
  /** The highest age in a seal. */
  readonly ageMs: number;
  readonly isEncrypted: boolean;
}

export interface Overview extends Register {
  readonly tips: readonly Tip[];
}

/** `top` is a list of the top folder that the caller has already. */
export async function readOverview(archive: Archive, top?: readonly string[]): Promise<Overview> {
  const register = await readRegister(archive);
  return { ...register, tips: await readTimelines(archive, register, readTip, lostTip, top) };
}

/** Returns the timelines that no other has replaced. The newest state is clear if there is one. */
export function openTimelines(tips: readonly Tip[], records: Records, unborn?: string): Tip[] {
  const lineage = lineageOf(tips, records, unborn);
  return tips.filter(({ history }) => lineage.get(history)?.replacedBy === undefined);
}

function lostTip(timeline: string): Tip {
  const [last, none] = [
    { ...NOTHING, path: "", first: 0 },
    { bases: [], end: undefined, lastSealed: undefined },
  ];
  return { history: timeline, ...none, first: last, last, objects: 0, ageMs: 0, isSealed: true, isEncrypted: false };
}

async function readTip(archive: Archive, timeline: string): Promise<Tip | undefined> {
  const bases = await basesOf(archive, timeline);
  let base = bases.pop();
  let lastSealed: Sealed | undefined;
  let [ageMs, objects] = [0, 0];
  for await (const sealed of sealsOf(archive, timeline, (base?.index ?? 1) - 1)) {
    if (sealed.path === base?.path) base = { ...base, seal: sealed.seal };
    ageMs = Math.max(ageMs, sealed.seal.ageMs);
    lastSealed = sealed;
  }
  if (base !== undefined) bases.push(base);
  let end: ArchiveObject | undefined = base;
  let last: Base | LogObject | undefined = base;
  for await (const log of logsOf(archive, timeline, base?.index)) {
    const isSealed = log.path === lastSealed?.path;
    if (end && (continues(log, end.index) || (isSealed && log.index === end.index))) end = isSealed ? lastSealed : log;
    last = log;
    objects++;
  }
  if (lastSealed !== undefined && lastSealed.index >= (last?.index ?? 0)) last = lastSealed;
  if (last === undefined) return undefined;
  const isEncrypted = [...bases, last].some(({ path }) => path.endsWith(ENCRYPTED));
  const isSealed = lastSealed !== undefined;
  return {
    history: timeline,
    bases,
    first: bases[0] ?? last,
    last,
    end,
    objects,
    lastSealed,
    isSealed,
    ageMs,
    isEncrypted,
  };
}
