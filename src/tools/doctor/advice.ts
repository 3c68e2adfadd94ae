/** Advice that depends on how the members are set up. If that is unknown, the advice names the condition. */
import { healStep, type Instruction } from "../../server/recovery/next-step.ts";
import { type Advice, commandOf, type Evidence, type Finding, namesOf, type Patient } from "./evidence.ts";
import { commonSetup } from "./setup.ts";
import { capitalized, listed } from "./wording.ts";

const AT_THE_CA = "the machine that has the folder of `quorate certs`";
const OF_ANOTHER_ISSUER = [{ text: "If the certificate is not from `quorate certs`, get a new one from its issuer." }];

export const renewal = (owner: string): Advice => ({
  nextStep: `Renew the certificate, and copy the new tls.crt to ${owner}. No member needs a restart.`,
  command: "quorate certs --renew",
  machine: AT_THE_CA,
  laterSteps: OF_ANOTHER_ISSUER,
});

export const ROTATION: Advice = {
  nextStep:
    "Replace the CA in three steps, and copy the *.crt files to all members and clients after each. This is the first:",
  command: "quorate certs --rotate-ca trust",
  machine: AT_THE_CA,
  laterSteps: OF_ANOTHER_ISSUER,
};

/** Replaces all steps of a finding. */
export function withAdvice<T extends Finding>(finding: T, advice: Advice): T {
  const none = {
    command: undefined,
    machine: undefined,
    step: undefined,
    laterSteps: undefined,
    stepIfLost: undefined,
  };
  return { ...finding, ...none, ...advice };
}

export const healing = (name: string, reason: string): Advice => ({ nextStep: reason, step: healStep(name) });

/** For a member that has left its cluster. `address` is its client URL. */
export function savingWrites(evidence: Evidence, name: string, address: string | undefined): Advice {
  const words = ["snapshot", "save", "withdrawn.db", "--consistency=s"];
  return {
    nextStep: `Save the data of ${name}, which may have the only copy of some writes.`,
    command: commandOf(evidence, words, [{ address }]),
    laterSteps: [{ text: `When you have the file, give ${name} the data of the cluster.`, step: healStep(name) }],
  };
}

export const WITHOUT_REPLICA =
  "The majority does not depend on replicas. But the clients of this replica are affected, and it may lack writes when you need it as a standby.";

/** What to do if the missing voters do not return. */
export function lostMajorityAdvice({ replicas }: Evidence): Instruction {
  const standby = namesOf(replicas.filter(({ isAlive }) => isAlive));
  const [machine] = standby;
  if (machine === undefined)
    return { text: "If the others have lost their data for good, follow docs/disaster-recovery.md." };
  return {
    text: `If their site is lost, promote the standby (${listed(standby)}). The latest writes may be lost. A site that is only partitioned goes on serving, so stop it first. See "After the loss of a site" in docs/sites.md.`,
    step: { stop: [], run: { machine, command: "force-new-cluster" }, start: [] },
  };
}

/** Both texts are sentences that begin with a small letter. */
export function byJoin({ answering }: Evidence, withJoin: string, without: string): string {
  const { join } = commonSetup(answering);
  if (join === undefined) return `If the members have --join, ${withJoin} Otherwise ${without}`;
  return capitalized(join ? withJoin : without);
}

export const addManual = ({ answering }: Evidence): string =>
  commonSetup(answering).join === false ? "change.md#add-a-member-by-hand" : "change.md#add-replace-and-move-members";

export function replaceAdvice(evidence: Evidence): Instruction {
  const { join, heals } = commonSetup(evidence.answering);
  if (join === false && heals)
    return {
      text: "If a member has lost its disk, start it with --heal, as the others have. If its machine is lost for good, replace the member with `member remove` and `member add`.",
    };
  const text = byJoin(
    evidence,
    "replace a member that is lost for good by starting it with its old name on an empty disk.",
    "replace a member that is lost for good with `member remove` and `member add`.",
  );
  return { text };
}

/** A sentence that begins with a small letter. */
export function healingRestart(members: readonly Patient[]): string {
  const { heals } = commonSetup(members);
  const restart = `restart ${listed(namesOf(members))}`;
  if (heals === undefined) return `${restart}, and add --heal unless the settings already have --heal or --join.`;
  return heals ? `${restart} with the same settings: healing is already on.` : `${restart} with --heal.`;
}

export function corruptionAdvice(members: readonly Patient[], names: readonly string[]): Advice {
  const { heals } = commonSetup(members);
  const [first = ""] = names;
  if (heals)
    return {
      nextStep: `Healing is on, so wait for ${listed(names)} to repair the data and clear the alarm. If the alarm stays, the log says why.`,
    };
  if (heals === false) return healing(first, `Heal ${first}. The command clears its alarm.`);
  return {
    nextStep: "A member with --heal or --join repairs itself, so wait.",
    laterSteps: [
      { text: `If ${first} has neither flag, heal it. The command clears its alarm.`, step: healStep(first) },
    ],
  };
}
