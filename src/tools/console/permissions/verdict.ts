import { type Permission, PermissionType } from "../../../../proto/generated/authpb.ts";
import { OPEN, type WireRange } from "../../../client/key-range.ts";
import { KeyPermissions } from "../../../server/state/auth/key-permissions.ts";

export const ACTIONS = ["read", "write"] as const;
export type Action = (typeof ACTIONS)[number];

export const ROOT_ROLE = "root";

export interface Grant extends Permission {
  readonly role: string;
}

export interface Verdict {
  readonly isAllowed: boolean;
  readonly reason: "root" | "unknownUser" | "noRoles" | "ranges";
  /** The permissions for the action that contain some of the keys. If one contains all, only those that do. */
  readonly granting: readonly Grant[];
  /** No single permission contains all of the keys. */
  readonly needsSeveral: boolean;
  /** The parts of the range that no permission for the action contains. */
  readonly gaps: readonly WireRange[];
  /** The permissions that reach into a gap, but are for the other action. */
  readonly others: readonly Grant[];
}

/** Greater than every key. */
const END = "\uffff";

/** Decides as a member does while users are on. `roles` is undefined if the user does not exist. */
export function verdictOf(
  roles: readonly string[] | undefined,
  grants: readonly Grant[],
  action: Action,
  range: WireRange,
): Verdict {
  const nothing = { granting: [], needsSeveral: false, gaps: [], others: [] };
  if (roles === undefined) return { isAllowed: false, reason: "unknownUser", ...nothing };
  if (roles.includes(ROOT_ROLE)) return { isAllowed: true, reason: "root", ...nothing };
  if (roles.length === 0) return { isAllowed: false, reason: "noRoles", ...nothing };
  const allow = (some: readonly Grant[]): boolean =>
    new KeyPermissions([some]).allows(action, range.key, range.rangeEnd);
  const touching = grants.filter((grant) => overlap(grant, range));
  const partial = touching.filter((grant) => isFor(action, grant)).sort(byKey);
  const whole = partial.filter((grant) => allow([grant]));
  const gaps = gapsOf(range, partial);
  return {
    isAllowed: allow(grants),
    reason: "ranges",
    granting: whole.length > 0 ? whole : partial,
    needsSeveral: whole.length === 0,
    gaps,
    others: touching.filter((grant) => !isFor(action, grant) && gaps.some((gap) => overlap(grant, gap))),
  };
}

function isFor(action: Action, { permType }: Grant): boolean {
  return permType === PermissionType.READWRITE || permType === PermissionType[action === "read" ? "READ" : "WRITE"];
}

/** `sorted` are in the order of their first keys, and each overlaps the range. */
function gapsOf(range: WireRange, sorted: readonly WireRange[]): WireRange[] {
  const gaps: WireRange[] = [];
  let from = range.key;
  const skipTo = (to: string): void => {
    if (from < to) gaps.push({ key: from, rangeEnd: to === END ? OPEN : to === `${from}\0` ? "" : to });
  };
  for (const each of sorted) {
    skipTo(each.key);
    if (from < endOf(each)) from = endOf(each);
  }
  skipTo(endOf(range));
  return gaps;
}

function overlap(a: WireRange, b: WireRange): boolean {
  return a.key < endOf(b) && b.key < endOf(a);
}

function endOf({ key, rangeEnd }: WireRange): string {
  return rangeEnd === "" ? `${key}\0` : rangeEnd === OPEN ? END : rangeEnd;
}

function byKey(a: WireRange, b: WireRange): number {
  return a.key < b.key ? -1 : a.key > b.key ? 1 : 0;
}
