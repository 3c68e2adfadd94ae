/**
 * Which peer gives its state to a member that heals or joins. Only a *witness* may: a peer of the same cluster and timeline that lists
 * this member at its address. The witnesses are asked in turn, until one agrees. ../../repair/donor.ts says when a peer declines.
 */
import { hasRun } from "../../../../storage/stored-json.ts";
import { hexId } from "../../../api/ids.ts";
import { conflictWith, type MemberList } from "../survey.ts";
import { type Action, type Situation, type Witness, waitFor } from "./actions.ts";

/** Finds the witnesses. The member takes its id from its log, or else from a witness, and waits if it has neither. */
export function fromPeers({ config, finding, survey, join }: Situation): Action {
  const identity = finding.ids === undefined ? { ...finding, ...join?.granted } : finding;
  const known = identity.ids?.nodeID;
  const objectionTo = ({ own }: MemberList): string | undefined => {
    if (own === undefined) return `it has no member at ${config.advertisePeerUrls.join()}`;
    if (known === undefined ? [config.name, ""].includes(own.name) : own.id === known) return undefined;
    return known === undefined
      ? `its member at this address has the name ${own.name}, and this one ${config.name}`
      : `its member at this address is ${hexId(own.id)}, and the log is that of ${hexId(known)}`;
  };
  const reasons = [...survey.failures];
  const witnesses = survey.lists.filter((list): list is Witness => {
    const objection = conflictWith(identity, list) ?? objectionTo(list);
    if (objection !== undefined) reasons.push(`${list.url}: ${objection}`);
    return objection === undefined;
  });
  const [first] = witnesses;
  const ids = finding.ids ?? (first && { nodeID: first.own.id, clusterID: first.clusterId });
  if (ids === undefined) return waitFor(reasons.join("; "), "healing");
  const isNew = join !== undefined && first !== undefined && !witnesses.some(({ own }) => hasRun(own));
  const hasMetOtherTimeline = survey.lists.some(
    (list) => list.clusterId === ids.clusterID && conflictWith(identity, list),
  );
  return { kind: "fetch", state: isNew ? "joining" : "healing", ids, witnesses, reasons, hasMetOtherTimeline };
}

/** Each transfer that was promised moves the start on by one witness, so a peer whose state never arrives cannot block the healing. */
export function donorsInOrder(witnesses: readonly Witness[], promisedTransfers: number): Witness[] {
  const first = promisedTransfers % Math.max(1, witnesses.length);
  return [...witnesses.slice(first), ...witnesses.slice(0, first)];
}
