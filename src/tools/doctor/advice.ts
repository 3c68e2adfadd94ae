/** Advice that depends on how the members are set up. If that is unknown, the advice names the condition. */
import { type Evidence, namesOf, type Patient } from "./evidence.ts";
import { commonSetup } from "./setup.ts";
import { capitalized, listed } from "./wording.ts";

export const RENEW =
  "If the certificate is from `quorate certs`, run `quorate certs --renew`, and copy each tls.crt to its machine. Otherwise get a new certificate from its issuer.";
export const ROTATE = "A CA of `quorate certs` is replaced with `quorate certs --rotate-ca`.";

export const WITHOUT_REPLICA =
  "The majority does not depend on replicas. But the clients of this replica are affected, and it may lack writes when you need it as a standby.";

/** What to do if the missing voters do not return. */
export function lostMajorityAdvice({ replicas }: Evidence): string {
  const standby = namesOf(replicas.filter(({ isAlive }) => isAlive));
  if (standby.length === 0) return "If the others have lost their data for good, follow docs/disaster-recovery.md.";
  return `If their site is lost, promote the standby (${listed(standby)}): run \`quorate force-new-cluster\` with the flags of a replica, and read its plan. The latest writes may be lost. A site that is only partitioned goes on serving, so stop it first. See "After the loss of a site" in docs/sites.md.`;
}

/** Both texts are sentences that begin with a small letter. */
export function byJoin({ answering }: Evidence, withJoin: string, without: string): string {
  const { join } = commonSetup(answering);
  if (join === undefined) return `If the members have --join, ${withJoin} Otherwise ${without}`;
  return capitalized(join ? withJoin : without);
}

export const addManual = ({ answering }: Evidence): string =>
  commonSetup(answering).join === false ? "change.md#add-a-member-by-hand" : "change.md#add-replace-and-move-members";

export function replaceAdvice(evidence: Evidence): string {
  const { join, heals } = commonSetup(evidence.answering);
  if (join === false && heals)
    return "The other members have --heal. With that flag, a member that has lost its disk gets the data again at its start. If its machine is lost for good, replace the member with `member remove` and `member add`.";
  return byJoin(
    evidence,
    "replace a member that is lost for good by starting it with its old name on an empty disk.",
    "replace a member that is lost for good with `member remove` and `member add`.",
  );
}

/** Follows the word "Otherwise". */
export function healingRestart(members: readonly Patient[]): string {
  const { heals } = commonSetup(members);
  const restart = `restart ${listed(namesOf(members))}`;
  if (heals === undefined) return `${restart}, and add --heal unless the settings already have --heal or --join.`;
  return heals ? `${restart} with the same settings: healing is already on.` : `${restart} with --heal.`;
}

export function corruptionAdvice(members: readonly Patient[], names: string): string {
  const { heals } = commonSetup(members);
  if (heals)
    return `Healing is on, so wait for ${names} to repair the data and clear the alarm. If the alarm stays, the log says why.`;
  const byHand = `${names}, run \`quorate heal\` with its settings, and start it. The command clears the alarm.`;
  return heals === false ? `Stop ${byHand}` : `A member with --heal or --join repairs itself. Otherwise stop ${byHand}`;
}
