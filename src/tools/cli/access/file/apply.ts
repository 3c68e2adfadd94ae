/** `quorate auth apply`: gives a cluster the roles and users of a file. */
import { dirname } from "node:path";
import { rpcs } from "../../../../../proto/generated/services.ts";
import { prefixFault } from "../../../../api/prefix-rule.ts";
import type { Connection } from "../../../../client/connection.ts";
import { counted } from "../../../../platform/text.ts";
import type { Action } from "../../connection/on-cluster.ts";
import { badArguments, CommandFailure, Exit, isRequestError, onlyArgument, requestMessage } from "../../failure.ts";
import { checkApplyFlags, refusalOfDeletions, refuseFile } from "../../key-files/apply-rules.ts";
import { ImportMemory } from "../../key-files/import-memory.ts";
import { importTextAt } from "../../key-files/import-text.ts";
import { oneLineText } from "../../key-files/yaml-export.ts";
import { confirm } from "../../terminal/confirm.ts";
import { bytesOf } from "../../terminal/text.ts";
import { passwordOf } from "./passwords.ts";
import { demotes, type Step, stepsBetween, targetOf } from "./plan.ts";
import { byRange, LEVELS, type Policy, ROOT, rangeFields, rangeId, readPolicy } from "./policy.ts";
import { type PolicyFile, readPolicyFile } from "./read-file.ts";

type Passwords = ReadonlyMap<string, string | undefined>;

const DRY_RUN_END = "This was a dry run. Nothing was written.\n";
const entriesText = (count: number): string => counted(count, "role or user", "roles and users");

export const apply: Action<number> = async (call) => {
  const { args, flags, session, printer, input, deps } = call;
  const path = onlyArgument(args, "auth apply needs one file");
  const maxDeletes = checkApplyFlags(call, path);
  const fromFile = <Value>(read: () => Value | Promise<Value>): Promise<Value> =>
    Promise.resolve()
      .then(read)
      .catch((error) => refuseFile(call, path, error));
  const file = await fromFile(async () => readPolicyFile(await importTextAt(path, new ImportMemory())));
  const connection = await session.connection;
  const signal = deps.interruption();
  const [now, caller] = [await readPolicy(connection, signal), await session.userName()];
  const target = await fromFile(() => targetOf(now, file, flags.bool("delete")));
  const steps = stepsBetween(now, target, caller);
  const listed = (["roles", "users"] as const).flatMap((kind) =>
    [...now[kind].keys()].filter((name) => name !== ROOT).map((name) => file[kind].has(name)),
  );
  const inPlace = listed.filter(Boolean).length;
  const unlisted = listed.length - inPlace;
  const refusal = refusalOfDeletions(
    flags.bool("delete") ? unlisted : 0,
    inPlace,
    maxDeletes,
    entriesText,
    "the cluster and the file",
  );
  printer.lines(steps.map(stepText));
  deps.out(`${counted(steps.length, "change")} to make.\n`);
  if (unlisted > 0 && !flags.bool("delete"))
    deps.out(`Kept ${entriesText(unlisted)} that the file lacks. --delete deletes such roles and users.\n`);
  // A pipeline that looks for drift needs no passwords.
  if (flags.bool("exit-code")) {
    if (refusal !== undefined) deps.err(`Warning: ${refusal.message}\n`);
    deps.out(DRY_RUN_END);
    return steps.length > 0 ? 1 : 0;
  }
  if (refusal !== undefined) throw refusal;
  if (now.isEnabled && caller === undefined && steps.filter((step) => demotes(now, step)).length > 1)
    throw badArguments("several users lose the role root, and your token may belong to one: log in with --user");
  if (!flags.bool("any-prefix")) await fromFile(() => checkNewPrefixes(now, file));
  const passwords = new Map<string, string | undefined>();
  for (const [name, user] of file.users)
    if (!now.users.has(name)) passwords.set(name, await fromFile(() => passwordOf(user, dirname(path))));
  if (flags.bool("dry-run")) deps.out(DRY_RUN_END);
  if (flags.bool("dry-run") || steps.length === 0) return 0;
  if (!flags.bool("yes")) await confirm(`Make ${counted(steps.length, "change")}?`, input, deps.out, signal);
  await now.confirmUnchanged();
  for (const [done, step] of steps.entries()) {
    await send(connection, step, passwords, signal).catch((error) => {
      const doubt = isRequestError(error) && !error.mayBeApplied ? "" : ", and perhaps this one";
      const advice = `Made ${done} of ${counted(steps.length, "change")}${doubt}. Run the command again to finish.`;
      throw new CommandFailure(Exit.failed, `${stepText(step)}: ${requestMessage(error)}`, advice);
    });
  }
  deps.out(`Made ${counted(steps.length, "change")}.\n`);
  if (!now.isEnabled) deps.err("Warning: authentication is off, so no permission is checked. Run `auth enable`.\n");
  return 0;
};

/** A prefix that the role already has passes, so that a dump fits its own cluster. */
function checkNewPrefixes(now: Policy, file: PolicyFile): void {
  for (const [role, permissions] of file.roles) {
    const granted = byRange(now.roles.get(role) ?? []);
    for (const { prefix, line, ...range } of permissions) {
      const fault = prefix === undefined || granted.has(rangeId(range)) ? undefined : faultOf(prefix);
      if (fault !== undefined) throw new Error(`Line ${line}: ${fault} If you mean this prefix, add --any-prefix.`);
    }
  }
}

function faultOf(prefix: string): string | undefined {
  if (/\*|\$[{\w]/.test(prefix))
    return `The prefix ${JSON.stringify(prefix)} is taken literally, without wildcards or variables.`;
  return prefixFault(prefix);
}

function stepText(step: Step): string {
  const user = "user" in step ? `user ${oneLineText(bytesOf(step.user))}` : "";
  const role = "role" in step ? `role ${oneLineText(bytesOf(step.role))}` : "";
  const [level, range] = "perm" in step ? [LEVELS[step.perm.permType], rangeFields(step.perm).join(", ")] : [];
  return {
    addRole: `add ${role}`,
    deleteRole: `delete ${role}`,
    addUser: `add ${user}`,
    deleteUser: `delete ${user}`,
    grantRole: `grant ${role} to ${user}`,
    revokeRole: `revoke ${role} from ${user}`,
    grant: `grant ${level} (${range}) to ${role}`,
    narrow: `leave only ${level} (${range}) to ${role}`,
    revoke: `revoke ${level} (${range}) from ${role}`,
  }[step.kind];
}

/** The connection logs in again if a change has made its token invalid. */
function send(connection: Connection, step: Step, passwords: Passwords, signal: AbortSignal): Promise<unknown> {
  switch (step.kind) {
    case "addRole":
      return connection.call(rpcs.AuthRoleAdd, { name: step.role }, { signal });
    case "deleteRole":
      return connection.call(rpcs.AuthRoleDelete, { role: step.role }, { signal });
    case "addUser": {
      const password = passwords.get(step.user);
      const request = { name: step.user, password: password ?? "", options: { noPassword: password === undefined } };
      return connection.call(rpcs.AuthUserAdd, request, { signal });
    }
    case "deleteUser":
      return connection.call(rpcs.AuthUserDelete, { name: step.user }, { signal });
    case "grantRole":
      return connection.call(rpcs.AuthUserGrantRole, { user: step.user, role: step.role }, { signal });
    case "revokeRole":
      return connection.call(rpcs.AuthUserRevokeRole, { name: step.user, role: step.role }, { signal });
    case "grant":
    case "narrow":
      return connection.call(rpcs.AuthRoleGrantPermission, { name: step.role, perm: step.perm }, { signal });
    case "revoke": {
      const { key, rangeEnd } = step.perm;
      return connection.call(rpcs.AuthRoleRevokePermission, { role: step.role, key, rangeEnd }, { signal });
    }
  }
}
