/** What a seed decides about its round: the shapes, the conditions, authentication, and the order of the methods. */
import { METHOD_NAMES, type MethodName } from "../support/every-method.ts";
import { createRandom, type Random } from "../support/random.ts";
import { CROWD_SHAPES } from "./crowd.ts";
import { STORED_SHAPES } from "./stored-shapes.ts";

export type ShapeName = keyof typeof STORED_SHAPES | keyof typeof CROWD_SHAPES;
export const SHAPE_NAMES = Object.keys({ ...STORED_SHAPES, ...CROWD_SHAPES }) as ShapeName[];
const KEY_SHAPES: readonly ShapeName[] = ["keys", "large-lease", "history", "values"];

/** A seed is in a cycle if its remainder is in `at`. The periods differ, so that all combinations occur. */
interface Cycle {
  readonly period: number;
  readonly at: readonly number[];
}

/** README.md describes them. */
const CONDITIONS = {
  absence: { period: 7, at: [0, 2, 4] },
  distance: { period: 5, at: [1, 4] },
  "large-budget": { period: 11, at: [0, 2, 4, 6, 9] },
  overlap: { period: 4, at: [0, 1] },
} satisfies Record<string, Cycle>;
export type Condition = keyof typeof CONDITIONS;
export const CONDITION_NAMES = Object.keys(CONDITIONS) as Condition[];

/** These shapes are added to the others of a round. */
const ADDED_SHAPES = {
  recreated: { period: 8, at: [0, 3] },
  deleted: { period: 8, at: [4, 7] },
  "hot-key": { period: 13, at: [0, 3, 5, 8, 10] },
} satisfies Partial<Record<ShapeName, Cycle>>;
export const FIRST_SHAPES = SHAPE_NAMES.filter((name) => !(name in ADDED_SHAPES));

function dueAt<Name extends string>(seed: number, cycles: Record<Name, Cycle>): Name[] {
  return (Object.keys(cycles) as Name[]).filter((name) => cycles[name].at.includes(seed % cycles[name].period));
}

export interface Step {
  readonly method: MethodName;
  readonly destroys: boolean;
  /** Decides the request, its caller and its member. */
  readonly seed: number;
}

export interface Plan {
  readonly seed: number;
  readonly shapes: readonly ShapeName[];
  readonly conditions: readonly Condition[];
  readonly hasAuth: boolean;
  readonly steps: readonly Step[];
}

/** The later methods of a sequence use what the earlier ones have created, and remove it. */
const SEQUENCES: readonly (readonly MethodName[])[] = [
  ["LeaseLeaseGrant", "LeaseLeaseRevoke"],
  ["ClusterMemberAdd", "ClusterMemberUpdate", "ClusterMemberPromote", "ClusterMemberRemove"],
  ["AuthUserAdd", "AuthUserChangePassword", "AuthUserDelete"],
  ["AuthRoleAdd", "AuthUserGrantRole", "AuthUserRevokeRole", "AuthRoleDelete"],
  ["AuthRoleGrantPermission", "AuthRoleRevokePermission"],
  ["ElectionCampaign", "ElectionProclaim", "ElectionResign"],
  ["LockLock", "LockUnlock"],
];
/** Methods with many options are drawn several times, except under the conditions that make each request slow. */
const TIMES: Partial<Record<MethodName, number>> = {
  KVRange: 10,
  KVTxn: 10,
  KVPut: 4,
  KVRangeStream: 2,
  WatchWatch: 3,
  LeaseLeaseTimeToLive: 2,
};
const KEY_REMOVALS: readonly MethodName[] = ["KVDeleteRange", "KVTxn"];
const ACCESS_REMOVALS: readonly MethodName[] = [
  "AuthRoleRevokePermission",
  "AuthUserRevokeRole",
  "AuthRoleDelete",
  "AuthUserChangePassword",
  "AuthUserDelete",
];
/** These would end the watches of a crowd, or disable methods. */
const LAST: readonly MethodName[] = ["AuthAuthDisable", "AuthAuthEnable", "MaintenanceDowngrade"];

function shuffled<T>(random: Random, items: readonly T[]): T[] {
  const left = [...items];
  return items.flatMap(() => left.splice(random.below(left.length), 1));
}

function drawSteps(random: Random, times: typeof TIMES): Step[] {
  const placed = new Set([...SEQUENCES.flat(), ...LAST]);
  const singles = METHOD_NAMES.filter((name) => !placed.has(name)).flatMap((name) =>
    Array.from({ length: times[name] ?? 1 }, () => [name]),
  );
  const keeping = shuffled(random, [...SEQUENCES, ...singles]).flat();
  // Only the first removal meets the whole state. A revoke removes little in most shapes, so it often comes first.
  const removals = shuffled(random, KEY_REMOVALS);
  removals.splice(random.chance(0.7) ? 0 : 1, 0, "LeaseLeaseRevoke");
  const destroying: MethodName[] = [
    ...removals.flatMap((name): MethodName[] => [name, "WatchWatch", "KVRange"]),
    "KVPut",
    "KVCompact",
    "MaintenanceDefragment",
    ...shuffled(random, ACCESS_REMOVALS),
    ...LAST,
  ];
  return [...keeping, ...destroying].map((method, i) => ({
    method,
    destroys: i >= keeping.length,
    seed: random.below(2 ** 32),
  }));
}

/** Consecutive seeds take turns with the first shape and with authentication. Each round has one shape with keys. */
export function drawPlan(seed: number, conditions: readonly Condition[] = dueAt(seed, CONDITIONS)): Plan {
  const random = createRandom(seed);
  const first = FIRST_SHAPES[seed % FIRST_SHAPES.length] as ShapeName;
  const shapes = KEY_SHAPES.includes(first) ? [first] : [first, random.pick(KEY_SHAPES)];
  if (!(first in CROWD_SHAPES) && random.chance(0.3)) shapes.push(random.pick(["watchers", "streams"]));
  shapes.push(...dueAt(seed, ADDED_SHAPES));
  const steps = drawSteps(random, conditions.includes("large-budget") || conditions.includes("distance") ? {} : TIMES);
  return { seed, shapes, conditions, hasAuth: seed % 2 === 1, steps };
}
