import { type Call, type Entry, KEYS, type OtherCall } from "../history.ts";
import { isCall } from "./replay.ts";
import { Findings, type Verdict } from "./verdict.ts";

/**
 * A request succeeds only if its user may have had the permission at some time during the request, and is denied only if
 * the user may have lacked it. The permission for each gate is granted at most once and revoked at most once.
 */
export function checkPermissions(entries: readonly Entry[]): Verdict {
  const findings = new Findings("permissions", { "allowed requests": 20, "denied requests": 4 });
  const grants = new Map<string, OtherCall>();
  const revokes = new Map<string, OtherCall>();
  for (const entry of entries) {
    if (entry.kind === "grantPermission") grants.set(entry.subject, entry);
    if (entry.kind === "revokePermission") revokes.set(entry.subject, entry);
  }
  for (const call of entries.filter(isCall)) {
    const { user, request, outcome, member } = call;
    const isDenied = outcome.kind === "refused" && /permission denied|user name is empty/.test(outcome.reason);
    if (!("key" in request) || (outcome.kind !== "ok" && !isDenied)) continue;
    findings.count(isDenied ? "denied requests" : "allowed requests");
    const [grant, revoke] = [grants.get(request.key), revokes.get(request.key)];
    const isAlways = user === "root" || user === "app" || (user === "guest" && request.key.startsWith(KEYS.guest));
    const isGate = user === "guest" && grant !== undefined;
    const mustSucceed = isAlways || (isGate && isDone(grant, call) && !mayBeDone(revoke, call));
    // A revoke is refused unless it follows the grant.
    const maySucceed = isAlways || (isGate && mayBeDone(grant, call) && !isDone(revoke, call));
    if (isDenied ? !mustSucceed : maySucceed) continue;
    findings.report(
      `${member} has ${isDenied ? "denied" : "allowed"} ${user} to use ${request.key}`,
      grant,
      revoke,
      call,
    );
  }
  return findings.verdict();
}

function isDone(change: OtherCall | undefined, call: Call): boolean {
  return change?.outcome.kind === "ok" && change.until < call.from;
}

function mayBeDone(change: OtherCall | undefined, call: Call): boolean {
  return change !== undefined && change.outcome.kind !== "refused" && change.from < call.until;
}
