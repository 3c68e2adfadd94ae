import { expect, test } from "vitest";
import { type Permission, PermissionType } from "../../../../proto/generated/authpb.ts";
import { AuthUserAddRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { Meter } from "../../../../src/platform/scheduling/meter.ts";
import type { AuthState } from "../../../../src/server/state/auth/auth-state.ts";
import { goSort } from "../../../../src/server/state/auth/go-sort.ts";
import { KeyPermissions } from "../../../../src/server/state/auth/key-permissions.ts";
import { passwordHash } from "../../../../src/server/state/auth/password-hash.ts";
import { createRandom } from "../../../support/random.ts";
import { dump, Session } from "../harness.ts";

const keyOf = (n: number): string => String(n).padStart(6, "0");
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const reading = (from: number, to: number): Permission => ({
  permType: PermissionType.READ,
  key: keyOf(from),
  rangeEnd: keyOf(to),
});

test("a range is allowed if the roles cover it together, before and after they are merged", () => {
  const random = createRandom(1);
  for (let round = 0; round < 100; round++) {
    const starts = times(1 + random.below(6), () => times(random.below(30), () => random.below(60)));
    const permissions = new KeyPermissions(starts.map((role) => role.map((n) => reading(n, n + 2))));
    const covered = new Set(starts.flat().flatMap((n) => [n, n + 1]));
    for (let check = 0; check < 30; check++) {
      const [from, length] = [random.below(60), 1 + random.below(12)];
      expect([
        permissions.allows("read", keyOf(from), keyOf(from + length)),
        permissions.allows("read", keyOf(from), ""),
        permissions.allows("write", keyOf(from), ""),
      ]).toEqual([times(length, (i) => from + i).every((n) => covered.has(n)), covered.has(from), false]);
    }
  }
});

test("the permissions of a large role are read once for all its users", () => {
  let reads = 0;
  const counted = new Proxy(reading(0, 1), { get: (target, name) => ++reads && Reflect.get(target, name) });
  const large = [counted, ...times(1_000, (i) => reading(2 * i + 2, 2 * i + 3))];
  const check = (user: number) => new KeyPermissions([large, [reading(user, user + 1)]]).allows("read", keyOf(0), "");
  expect(check(1)).toBe(true);
  reads = 0;
  expect([times(100, check).every(Boolean), reads]).toEqual([true, 0]);
});

test("a role with many users is deleted in slices, of which only the last changes anything", async () => {
  const session = await Session.open();
  const auth = session.machine.auth as AuthState;
  const names = times(1_000, (i) => `é${keyOf(i)}`);
  // UTF-16 has the last two in the other order.
  const kept = ["a", "\uffff", "\u{10000}"];
  for (const role of ["gone", ...kept]) auth.addRole(role);
  for (const name of names.toReversed()) {
    auth.addUser(AuthUserAddRequest.create({ name, hashedPassword: "/w==" }));
    for (const role of ["gone", ...kept.toReversed()]) auth.grantRole({ user: name, role });
  }
  const [before, meter] = [await dump(session.backend), new Meter()];
  let slices = 0;
  for (const _ of auth.deleteRole("gone", meter)) {
    expect([await dump(session.backend), auth.user(`é${keyOf(0)}`)?.roles.length]).toEqual([before, 4]);
    meter.refill();
    slices++;
  }
  expect(slices).toBeGreaterThan(2);
  await session.reopen();
  expect(session.answer({ authUserList: {} })).toMatchObject({ users: names });
  expect(names.map((name) => session.machine.auth.user(name)?.roles)).toEqual(names.map(() => kept));
  expect(session.machine.auth.heapBytes).toBe(auth.heapBytes);
});

test("permissions are in the order that etcd gives them, with and without equal keys", async () => {
  const auth = (await Session.open()).machine.auth as AuthState;
  auth.addRole("r");
  let expected: Permission[] = [];
  for (const perm of times(200, (i) => reading((i * 37) % 101, 1_000 + i))) {
    auth.grantPermission({ name: "r", perm });
    expected = goSort([...expected, perm], (a, b) => a.key < b.key);
  }
  expect(auth.permissionsOf("r")).toEqual(expected);
});

test("a hash of any length is checked without overflowing the stack", () => {
  const hashes = ["A".repeat(32 << 20), "AA==", "AAA=", "A===", "AA=A", "AAA"];
  expect(hashes.map((hash) => passwordHash("", hash)?.length)).toEqual([
    24 << 20,
    1,
    2,
    undefined,
    undefined,
    undefined,
  ]);
});
