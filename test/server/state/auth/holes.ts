import type { Mutant } from "../../../simulator/mutants/mutant.ts";

/** A mistake that gives a user more than the permissions do. The comparison has to find each of them. */
export type Hole = Omit<Mutant, "seenBy" | "scenario">;

export const holes: readonly Hole[] = [
  {
    name: "nested-transaction",
    file: "src/server/state/auth/access.ts",
    from: `      visitTxn(leases, request.value, visitor);\n`,
    to: "",
    why: "A transaction inside a transaction may do anything.",
  },
  {
    name: "previous-value",
    file: "src/server/state/auth/access.ts",
    from: `  if (prevKv) accesses.push({ kind: "read", key, rangeEnd: "" });\n`,
    to: "",
    why: "A user who may only write a key reads its value in the response to a put.",
  },
  {
    name: "previous-values-of-a-range",
    file: "src/server/state/auth/access.ts",
    from: `  if (prevKv) accesses.push({ kind: "read", key, rangeEnd });\n`,
    to: "",
    why: "A user who may only write keys reads their values in the response to a delete.",
  },
  {
    name: "lease-attach",
    file: "src/server/state/auth/access.ts",
    from: `  if (lease !== 0n) accesses.push(leaseAccess(leases, "writeAttached", lease));\n`,
    to: "",
    why: "A user attaches a key to a lease whose other keys the user may not change.",
  },
  {
    name: "lease-revoke",
    file: "src/server/state/commands/leases.ts",
    from: `accesses: ({ lessor }, { ID }) => [leaseAccess(lessor, "writeAttached", ID)],`,
    to: `accesses: () => [],`,
    why: "A user deletes keys that the user may not change, by revoking their lease.",
  },
  {
    name: "watch-of-the-next-key",
    file: "src/server/services/watches/watch-permission.ts",
    from: `{ kind: "read", key, rangeEnd }`,
    to: `{ kind: "read", key, rangeEnd: "" }`,
    why: "With the permission for one key, a user watches a range that starts there.",
  },
  {
    name: "permission-includes-the-next-key",
    file: "src/api/key-intervals.ts",
    from: `return at >= 0 && key < (run.ends[at] as string);`,
    to: `return at >= 0 && key <= (run.ends[at] as string);`,
    why: "The end of a permission is not part of it. For a single key the end is the key followed by a zero byte.",
  },
  {
    name: "open-end-as-a-small-key",
    file: "src/server/state/auth/key-permissions.ts",
    from: `toOf(key, rangeEnd) <= granted.firstMissingFrom(key)`,
    to: `rangeEnd <= granted.firstMissingFrom(key)`,
    why: "The range end of one zero byte means no upper bound, but compares like a key that is smaller than all ends.",
  },
  {
    name: "from-key-as-one-key",
    file: "src/server/state/auth/key-permissions.ts",
    from: `(rangeEnd !== "\\0" && rangeEnd <= key)`,
    to: `rangeEnd <= key`,
    why: "What etcdctl sends for --from-key is taken for an empty range, which needs only the first key.",
  },
  {
    name: "stale-token",
    file: "src/server/state/auth/auth-state.ts",
    from: `return revision < this.#revision ? errors.oldAuthRevision : undefined;`,
    to: `return revision < 0 ? errors.oldAuthRevision : undefined;`,
    why: "A signed token, or a request on its way, still counts after the permissions have changed.",
  },
  {
    name: "token-of-a-changed-password",
    file: "src/server/member/auth/access-control.ts",
    from: `this.#tokens.removeUser(auth.user);`,
    to: `this.#tokens.removeUser("");`,
    why: "Whoever stole a token keeps the access after the password was changed.",
  },
  {
    name: "revoked-role",
    file: "src/server/state/auth/auth-state.ts",
    from: `this.#putUser(name, { ...user, roles: user.roles.filter((other) => other !== role) });`,
    to: `this.#users.set(name, { ...user, roles: user.roles.filter((other) => other !== role) });`,
    why: "The permissions of a user are computed once, so a user keeps those of a role that was revoked.",
  },
];
