/** The file of `auth dump` and `auth apply`, and the order of the changes. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { AuthState } from "../../../src/server/state/auth/auth-state.ts";
import { policyText } from "../../../src/tools/cli/access/file/dump.ts";
import { passwordOf } from "../../../src/tools/cli/access/file/passwords.ts";
import { type Step, stepsBetween, targetOf } from "../../../src/tools/cli/access/file/plan.ts";
import type { Policy } from "../../../src/tools/cli/access/file/policy.ts";
import { type FileUser, readPolicyFile } from "../../../src/tools/cli/access/file/read-file.ts";
import { directoryForTest } from "../../support/fixtures.ts";
import { createMemoryBackend } from "../../support/memory-backend.ts";
import { createRandom, type Random } from "../../support/random.ts";
import { unsliced } from "../../support/slices.ts";

const EMPTY: Policy = { roles: new Map(), users: new Map() };
const policyIn = (text: string, now = EMPTY, deletes = true): Policy => targetOf(now, readPolicyFile(text), deletes);

test("every kind of range and name returns from the file as it was", () => {
  const texts = [
    "/a/",
    "\0",
    "\xff",
    "\xfe\xff",
    "\xc3\xa9",
    "007",
    "null",
    "a #b",
    "a: b",
    " a\n",
    "*",
    "<<",
    "x".repeat(1_100),
  ];
  const ranges = texts.flatMap((key) => ["", "\0", `${key}\xff`].map((rangeEnd) => ({ key, rangeEnd })));
  ranges.push({ key: "/a/", rangeEnd: "/a0" }, { key: "\xfe\xff", rangeEnd: "\xff" });
  const roles = new Map(ranges.map((range, at) => [`r${at}`, [{ ...range, permType: at % 3 }]]));
  for (const name of texts) roles.set(name, []);
  const policy = { roles, users: new Map(texts.map((name) => [name, [name]])) };
  const text = policyText(policy);
  expect(text).toContain("prefix: /a/\n");
  expect(text).toContain("prefix: !!binary /v8=\n");
  expect(stepsBetween(policy, policyIn(text), "root")).toEqual([]);
  expect(policyIn(policyText(EMPTY))).toEqual(EMPTY);
});

test.each([
  "roles:\r\n  a:\r\n  - prefix: '/a/'  # ours\r\n    allow: Read #comment\r\nusers:\r\n  b: {roles: [a, a]}",
  '{"users": {"b": {"roles": ["a"], "no-password": true}}, "roles": {"a": [{"allow": "read", "prefix": "/a/"}]}}',
  "---\nroles:\n  &name a: [{allow: read, from: /a/, to: /a0}]\nusers:\n  b:\n    roles: [*name]\n...\n",
])("reads %j", (text) => {
  expect(policyText(policyIn(text))).toBe(
    "roles:\n  a:\n    - allow: read\n      prefix: /a/\nusers:\n  b:\n    roles:\n      - a\n",
  );
});

test.each([
  ["# nothing", "The file is empty"],
  ["roles: {}\nuser: {}", "Line 2 has an unknown field"],
  ["roles: {}\nusers:", "Line 2 has no map"],
  ["roles: {}\n---\nusers: {}", "Line 2 has a second document"],
  ["roles:\n  a:\nusers: {}", "Line 2 has no list"],
  ["roles:\n  a: []\n  a: []", "Line 3 has the same name as line 2"],
  ["roles:\n\ta: []", "Line 2 is not valid YAML"],
  ["roles:\n=======\n", "Line 2 has ======="],
  ["roles:\n  a:\n  - allow: all\n    key: a", 'Line 3 has no valid "allow"'],
  ["roles:\n  a:\n  - allow: read\n    prefix:", "Line 4 has no value"],
  ["roles:\n  a:\n  - allow: read\n    prefix: /a/ #1/", "Line 4 has a #"],
  ["roles:\n  a:\n  - allow: read\n    key: ''", "Line 4 has an empty key"],
  ["roles:\n  a:\n  - allow: read\n    from: a", "Line 3 has a permission that needs exactly one"],
  ["roles:\n  a:\n  - {allow: read, from: b, to: a}", "Line 3 has a range without keys"],
  ["roles:\n  root:\n  - {allow: read, key: a}", "Line 2 has permissions for the role root"],
  ["users:\n  a:\n    roles: [b]", 'Line 3 has the unknown role "b"'],
  ["users:\n  a:\n    no-password: true", 'Line 2 has a user without "roles"'],
  ["users:\n  a:\n    roles: []\n    password: secret", "Line 4 has a password"],
  ["users:\n  a:\n    roles: []\n    no-password: true\n    password-env: A", "Line 5 has a second field"],
  ["users:\n  root:\n    roles: []", "Line 2 would lock out the user root"],
])("refuses %j", (text, message) => {
  expect(() => policyIn(text, { ...EMPTY, users: new Map([["root", ["root"]]]) })).toThrow(message);
});

test("a new user needs a password that is not empty, or explicitly none", async () => {
  const folder = directoryForTest();
  const read = (field: string) =>
    passwordOf(readPolicyFile(`users:\n  a:\n    roles: []\n    ${field}`).users.get("a") as FileUser, folder);
  writeFileSync(join(folder, "windows"), "\ufeffa b\r\n");
  writeFileSync(join(folder, "two"), "a\nb\n");
  vi.stubEnv("EMPTY_PASSWORD", "");
  expect(await read("password-file: windows")).toBe("a b");
  expect(await read("no-password: true")).toBeUndefined();
  await expect(read("no-password: false")).rejects.toThrow("Line 2 has a new user without a password");
  await expect(read("password-file: two")).rejects.toThrow("Line 4 names a file with an unusable password");
  await expect(read("password-file: none")).rejects.toThrow("Line 4 names a file that cannot be read");
  await expect(read("password-env: EMPTY_PASSWORD")).rejects.toThrow("Line 4 names a variable that is empty");
  await expect(read("password-env: UNSET_PASSWORD")).rejects.toThrow("Line 4 names a variable that is not set");
  vi.unstubAllEnvs();
});

test("a renamed role and a wider prefix are granted before the old ones are revoked", () => {
  const text = (role: string, prefix: string) =>
    `roles: {${role}: [], b: [{allow: read, prefix: ${prefix}}]}\nusers: {u: {roles: [${role}, b]}}`;
  const steps = stepsBetween(policyIn(text("old", "/a/b/")), policyIn(text("new", "/a/")), "root");
  expect(steps.map(({ kind }) => kind)).toEqual([
    "addRole",
    "grant",
    "grantRole",
    "revokeRole",
    "revoke",
    "deleteRole",
  ]);
});

const USERS = ["root", "ann", "bob", "cy"];
const KEYS = ["a", "aa", "b", "bb", "c", "d"];

function randomPolicy(random: Random, administrators: readonly string[]): Policy {
  const some = <Item>(items: readonly Item[], chance: number) => items.filter(() => random.chance(chance));
  const permission = () => ({
    key: random.pick(["a", "b"]),
    rangeEnd: random.pick(["", "c", "\0"]),
    permType: random.below(3),
  });
  const names = some(["x", "y", "z"], 0.8);
  const users = new Map(some(USERS, 0.8).map((user) => [user, [...some(names, 0.5), ...some(["root"], 0.2)]]));
  for (const user of administrators) users.set(user, [...some(names, 0.5), "root"]);
  return { roles: new Map(names.map((name) => [name, Array.from({ length: random.below(4) }, permission)])), users };
}

/** Uses the state machine of a member, which keeps repeated ranges as etcd does. */
function perform(auth: AuthState, step: Step): unknown {
  switch (step.kind) {
    case "addRole":
      return auth.addRole(step.role);
    case "deleteRole":
      return unsliced((meter) => auth.deleteRole(step.role, meter));
    case "addUser":
      return auth.addUser({ name: step.user, password: "", hashedPassword: "", options: { noPassword: true } });
    case "deleteUser":
      return auth.deleteUser(step.user);
    case "grantRole":
      return auth.grantRole(step);
    case "revokeRole":
      return auth.revokeRole({ name: step.user, role: step.role });
    case "revoke":
      return auth.revokePermission({ role: step.role, ...step.perm });
    default:
      return auth.grantPermission({ name: step.role, perm: step.perm });
  }
}

function clusterWith({ roles, users }: Policy): AuthState {
  const auth = new AuthState(createMemoryBackend(), [], [], []);
  for (const [role, permissions] of roles) {
    auth.addRole(role);
    for (const perm of permissions) auth.grantPermission({ name: role, perm });
  }
  for (const [user, held] of users) {
    perform(auth, { kind: "addUser", user });
    for (const role of held) auth.grantRole({ user, role });
  }
  expect(auth.enable()).toBeUndefined();
  return auth;
}

const policyOf = (auth: AuthState): Policy => ({
  roles: new Map(auth.roleNames().map((name) => [name, auth.permissionsOf(name) ?? []])),
  users: new Map(auth.userNames().map((name) => [name, auth.user(name)?.roles ?? []])),
});

const rightsIn = (auth: AuthState): string[] =>
  USERS.flatMap((user) =>
    [
      { kind: "root" } as const,
      ...KEYS.flatMap((key) => (["read", "write"] as const).map((kind) => ({ kind, key, rangeEnd: "" }))),
    ]
      .filter((access) => auth.refusal({ user, revision: auth.revision }, access) === undefined)
      .map((access) => `${user} ${Object.values(access).join(" ")}`),
  );

test("an interruption grants nothing beyond both states, locks out neither root nor the caller, and a second run finishes", () => {
  for (let seed = 1; seed <= 100; seed++) {
    const random = createRandom(seed);
    const [caller, deletes] = [random.pick(USERS), random.chance(0.5)];
    const old = randomPolicy(random, ["root", caller]);
    const wanted = randomPolicy(random, ["root"]);
    const users = new Map([...wanted.users].filter(([user]) => user !== "root" || seed % 2 === 0));
    const file = readPolicyFile(policyText({ ...wanted, users }));
    const planFor = (auth: AuthState) => stepsBetween(policyOf(auth), targetOf(policyOf(auth), file, deletes), caller);
    const run = (auth: AuthState, steps: readonly Step[], allowed?: ReadonlySet<string>) => {
      for (const step of steps) {
        expect(auth.refusal({ user: caller, revision: 1 }, { kind: "root" }), `seed ${seed}`).toBeUndefined();
        expect(perform(auth, step), `seed ${seed}`).toBeUndefined();
        if (allowed === undefined) continue;
        const rights = rightsIn(auth);
        expect(rights, `seed ${seed}`).toContain("root root");
        expect(
          rights.filter((right) => !allowed.has(right)),
          `seed ${seed}`,
        ).toEqual([]);
      }
    };
    const start = clusterWith(old);
    const steps = planFor(start);
    const finalRights = rightsIn(clusterWith(policyIn(policyText(targetOf(policyOf(start), file, deletes)))));
    const allowed = new Set([...rightsIn(start), ...finalRights]);
    for (let done = 0; done <= steps.length; done++) {
      const auth = clusterWith(old);
      run(auth, steps.slice(0, done));
      // The second run after no step is the first run, so this checks each of its states too.
      run(auth, planFor(auth), done % 4 === 0 ? allowed : undefined);
      expect(planFor(auth), `seed ${seed}`).toEqual([]);
      expect(rightsIn(auth), `seed ${seed}`).toEqual(finalRights);
    }
  }
});

test.each([
  ["read", "readwrite"],
  ["readwrite", "read"],
])("write access ends although two ranges have the same start (%s, %s)", (single, range) => {
  const text = `roles: {x: [{allow: ${single}, key: a}, {allow: ${range}, from-key: a}]}\nusers: {root: {roles: [root]}, ann: {roles: [x]}}`;
  const auth = clusterWith(policyIn(text));
  const target = policyIn(text.replace("readwrite", "read"), policyOf(auth), false);
  for (const step of stepsBetween(policyOf(auth), target, "root")) perform(auth, step);
  expect(rightsIn(auth).filter((right) => right.startsWith("ann write"))).toEqual([]);
  expect(rightsIn(auth)).toContain("ann read d ");
});
