import type { Random } from "../../../simulator/random.ts";
import { methods } from "./messages.ts";
import {
  ANY_USER,
  BOUNDS,
  type Change,
  type Grant,
  KEYS,
  type KeyRequest,
  type Keys,
  prefixEnd,
  type Request,
  type Rules,
} from "./rules.ts";

export const USERS = ["ann", "bob", "cid"] as const;
const ROLES = ["one", "two", "three"] as const;
export const LEASES = [1, 2, 3] as const;
const MAX_NESTING = 3;
const ROOT_ONLY = [...methods.keys()].filter((method) => !ANY_USER.includes(method));

/** A range of any form: one key, a prefix, an open end, an end right behind a key, or an end before the start. */
function drawKeys(random: Random): Keys {
  const key = random.pick(KEYS);
  const end = random.weighted([
    [4, ""],
    [2, prefixEnd(key)],
    [1, "\0"],
    [1, `${key}\0`],
    [3, random.pick(BOUNDS)],
  ]);
  return { key, end };
}

/** Half of them are about what the user may do, because of all ranges nearly none is allowed. */
function drawAskedKeys(random: Random, rules: Rules, user: string): Keys {
  const grants = rules.grantsOf(user);
  if (grants.length === 0 || random.chance(0.3)) return drawKeys(random);
  const { key, end } = random.pick(grants);
  // From one permission to another, which is allowed if there is no gap between them.
  const other = random.pick(grants);
  const inside = KEYS.filter((inner) => inner >= key && (end === "\0" || inner < (end || `${key}\0`)));
  return random.weighted<Keys>([
    [3, { key, end }],
    [2, { key: random.pick(inside), end: "" }],
    [2, { key: random.pick(inside), end: end || `${key}\0` }],
    [2, { key, end: other.end || `${other.key}\0` }],
    [1, { key, end: random.pick(BOUNDS) }],
    [1, { key, end: "\0" }],
  ]);
}

/** `free` are the keys that the transaction has not put yet: it may put each only once. */
interface TxnDrawing {
  readonly random: Random;
  readonly rules: Rules;
  readonly user: string;
  readonly free: string[] | undefined;
}

function drawTxn(drawing: TxnDrawing, depth: number): Extract<KeyRequest, { kind: "txn" }> {
  const { random, rules, user } = drawing;
  const parts = () => Array.from({ length: random.pick([0, 1, 1, 2]) }, () => drawPart(drawing, depth));
  const compare = random.chance(0.3) ? [drawAskedKeys(random, rules, user)] : [];
  return { kind: "txn", compare, success: parts(), failure: parts() };
}

function drawPart(drawing: TxnDrawing, depth: number): KeyRequest {
  const { random, rules, user, free } = drawing;
  if (depth < MAX_NESTING && random.chance(0.35)) return drawTxn(drawing, depth + 1);
  if (random.chance(0.4)) return { kind: "range", ...drawAskedKeys(random, rules, user) };
  if (free === undefined) return drawDelete(random, rules, user);
  const { key } = drawAskedKeys(random, rules, user);
  const at = free.indexOf(key);
  if (at < 0) return { kind: "range", key, end: "" };
  free.splice(at, 1);
  return drawPut(random, key);
}

function drawPut(random: Random, key: string): KeyRequest {
  return { kind: "put", key, previous: random.chance(0.25), lease: random.chance(0.25) ? random.pick(LEASES) : 0 };
}

function drawDelete(random: Random, rules: Rules, user: string): KeyRequest {
  return { kind: "delete", previous: random.chance(0.25), ...drawAskedKeys(random, rules, user) };
}

/** `user` is the one who will ask. */
export function drawRequest(random: Random, rules: Rules, user: string): Request {
  const lease = random.pick(LEASES);
  const draw = random.weighted<() => Request>([
    [20, () => ({ kind: "range", ...drawAskedKeys(random, rules, user) })],
    [12, () => drawPut(random, drawAskedKeys(random, rules, user).key)],
    [8, () => drawDelete(random, rules, user)],
    [25, () => drawTxn({ random, rules, user, free: random.chance(0.6) ? [...KEYS] : undefined }, 0)],
    [10, () => ({ kind: "watch", ...drawAskedKeys(random, rules, user) })],
    [8, () => ({ kind: random.pick(["revokeLease", "renewLease", "leaseTime", "leaseKeys"] as const), lease })],
    [2, () => ({ kind: "listLeases" })],
    [3, () => ({ kind: "readUser", user: random.pick([...rules.users.keys()]) })],
    [3, () => ({ kind: "readRole", role: random.pick([...rules.roles.keys()]) })],
    [3, () => ({ kind: "method", method: random.pick(ROOT_ONLY) })],
    [3, () => ({ kind: "method", method: random.pick(ANY_USER) })],
  ]);
  return draw();
}

/** Changes that are valid now. The root user always stays what it is. */
function possibleChanges(random: Random, rules: Rules): readonly (readonly [number, Change])[] {
  const user = random.pick(USERS);
  const role = random.pick(ROLES);
  const roles = rules.users.get(user);
  const grants = rules.roles.get(role);
  const changes: (readonly [number, Change])[] = [];
  if (roles === undefined) changes.push([8, { kind: "addUser", user }]);
  else {
    changes.push([1, { kind: "deleteUser", user }], [1, { kind: "changePassword", user }]);
    const held = random.chance(0.1) ? "root" : role;
    if (roles.has(held)) changes.push([2, { kind: "revokeRole", user, role: held }]);
    else if (held === "root" || grants !== undefined) changes.push([4, { kind: "grantRole", user, role: held }]);
  }
  if (grants === undefined) changes.push([8, { kind: "addRole", role }]);
  else {
    changes.push([1, { kind: "deleteRole", role }], [6, { kind: "grant", role, grant: drawGrant(random, grants) }]);
    if (grants.length > 0) changes.push([3, { kind: "revoke", role, keys: random.pick(grants) }]);
  }
  return changes;
}

export function drawChange(random: Random, rules: Rules): Change {
  if (!rules.isEnabled)
    return random.chance(0.5) ? { kind: "enable" } : random.weighted(possibleChanges(random, rules));
  return random.chance(0.02) ? { kind: "disable" } : random.weighted(possibleChanges(random, rules));
}

/** A change that is applied between a request and its command. Passwords are hashed before that, so none is set here. */
export function drawOvertaking(random: Random, rules: Rules): Change {
  const changes = possibleChanges(random, rules);
  return random.weighted(changes.filter(([, { kind }]) => kind !== "addUser" && kind !== "changePassword"));
}

/**
 * A role has one permission for each start. With more of them, etcd does not always replace a permission that is granted
 * again with another type.
 */
function drawGrant(random: Random, grants: readonly Grant[]): Grant {
  const type = random.pick(["read", "write", "both", "both"] as const);
  for (;;) {
    const { key, end } = drawKeys(random);
    const known = grants.find((grant) => grant.key === key);
    if (known !== undefined) return { key, end: known.end, type };
    if (end === "" || end === "\0" || end > key) return { key, end, type };
  }
}
