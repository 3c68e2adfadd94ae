/** Members that run with intact data, but whose certificate or address keeps them from their peers. */
import { renewal } from "../advice.ts";
import { commandOf, type Evidence, type Finding, type Patient, type Rule } from "../evidence.ts";
import { listed } from "../wording.ts";

export const peerFaults: Rule = (evidence) =>
  evidence.members.flatMap((member): Finding | [] => {
    const { name, fault } = member;
    if (fault === undefined) return [];
    const common = {
      severity: evidence.hasLeader ? "warning" : "critical",
      ifIgnored: `The other members cannot connect to ${name}, so it does not help the cluster to survive a failure.`,
      members: [name],
    } as const;
    if (fault.kind === "address") return { ...common, ...newAddress(evidence, member, fault.peerUrls) };
    const replacement = {
      nextStep:
        `Give ${name} a certificate from the CA of the other members, for its own addresses, and the CA files that they have. ` +
        `With \`quorate certs\`, these are the *.crt files in its folder ${name}. The member needs no restart.`,
    };
    return {
      ...common,
      kind: "member-certificate",
      title: `${name} runs, but its ${fault.hasExpired ? "certificate has expired" : "certificates do not fit the cluster"}`,
      meaning: `${fault.sign} Its data is not the cause.`,
      ...(fault.hasExpired ? renewal(name) : replacement),
      manual: fault.hasExpired ? "secure.md#renew-certificates" : "secure.md#enable-tls-between-members",
    };
  });

function newAddress(evidence: Evidence, { id, name, peerUrls }: Patient, urls: readonly string[]) {
  const update = {
    nextStep: "Tell the cluster the new address.",
    command: commandOf(evidence, ["member", "update", id, `--peer-urls=${urls.join()}`]),
    laterSteps: [
      { text: `If the list is right, correct --initial-advertise-peer-urls of ${name}, and check the network.` },
    ],
  };
  const moveBack = {
    nextStep: `The member list can change only with a quorum. Run ${name} at ${listed(peerUrls)} again.`,
    laterSteps: [{ text: "If the former addresses are gone for good, stop all members, and restore one of them." }],
  };
  return {
    kind: "member-moved",
    title: `${name} runs at a new peer address, which the member list lacks`,
    meaning: `It advertises ${listed(urls)}, but the other members call it at ${listed(peerUrls)}.`,
    ...(evidence.hasLeader ? update : moveBack),
    manual: "change.md#add-replace-and-move-members",
  };
}
