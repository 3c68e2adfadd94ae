/** Finds the member whose certificate or address keeps it from its peers. Their links then need no finding of their own. Pure. */
import { isLocal } from "../../platform/network/address.ts";
import { type FailureKind, failureKindIn } from "./look.ts";
import type { SurveyedMember } from "./survey.ts";

export type Fault =
  /** `sign` is a sentence. */
  | { readonly kind: "certificate"; readonly hasExpired: boolean; readonly sign: string }
  | { readonly kind: "address"; readonly peerUrls: readonly string[] };

type Observed = SurveyedMember & { readonly isAlive: boolean; readonly isHeard: boolean | undefined };

const OF_CERTIFICATE: Partial<Record<FailureKind, string>> = {
  "unknown-authority": "its certificate is from an unknown CA",
  "ended-certificate": "its certificate has expired",
  "early-certificate": "its certificate is not valid yet",
  "wrong-name": "its certificate is for another name",
  "client-certificate": "it refuses the client certificate that the other members accept",
};

export const isOfCertificate = (kind: FailureKind | undefined): boolean => kind !== undefined && kind in OF_CERTIFICATE;

/** Whether one of two members says that it has no connection to the other. */
export function isDisconnected(one: SurveyedMember, other: SurveyedMember): boolean {
  const misses = ({ vitals }: SurveyedMember, { id }: SurveyedMember): boolean =>
    vitals?.measured !== undefined && vitals.measured.peers.get(id)?.isActive !== true;
  return one !== other && (misses(one, other) || misses(other, one));
}

/** Returns why new connections from a member to a peer fail, or why it would not start again if `peer` is empty. */
export const obstaclesOf = ({ metrics }: SurveyedMember) =>
  (metrics?.series("quorate_restart_obstacle_info") ?? []).map(({ labels: { reason = "", peer = "" } }) => ({
    reason,
    peer,
  }));

/** `now` is in ms since 1970. */
export function faultOf(member: Observed, members: readonly Observed[], now: number): Fault | undefined {
  const { failure, vitals, clientUrls } = member;
  const peers = members.filter((other) => other !== member && other.vitals !== undefined);
  if (!member.isAlive) {
    // If no other member answers either, the doctor's own options may be wrong.
    const cause = peers.length > 0 && failure && OF_CERTIFICATE[failure.kind];
    if (!cause) return undefined;
    return {
      kind: "certificate",
      hasExpired: failure.kind === "ended-certificate",
      sign: `At ${clientUrls[0]}, ${cause}.`,
    };
  }
  const missed = peers.filter((peer) => isDisconnected(member, peer));
  if (missed.length === 0) return undefined;
  const expired = vitals?.measured?.quorate?.certificates.find(({ isForPeers, endsAt }) => isForPeers && endsAt < now);
  if (expired !== undefined)
    return { kind: "certificate", hasExpired: true, sign: `Its certificate has expired: ${expired.what}.` };
  // A member with data needs no --initial-advertise-peer-urls, whose default is a local address.
  const movedTo = vitals?.movedTo?.filter((url) => !isLocal(url) || member.peerUrls.every(isLocal)) ?? [];
  if (movedTo.length > 0) return { kind: "address", peerUrls: movedTo };
  // One failed link does not show which end is wrong.
  const refused = missed.filter((peer) => tlsErrorBetween(member, peer) !== undefined);
  const witness = refused.find((one) => refused.some((other) => other !== one && !isDisconnected(one, other)));
  if (witness === undefined) return undefined;
  const hasExpired = failureKindIn(refusalOf(witness, member) ?? "") === "ended-certificate";
  const sign = `Its TLS handshakes with several members fail. ${tlsErrorBetween(member, witness)}`;
  return { kind: "certificate", hasExpired, sign };
}

function refusalOf(from: SurveyedMember, to: SurveyedMember): string | undefined {
  const found = obstaclesOf(from).find(({ peer, reason }) => peer === to.id && isOfCertificate(failureKindIn(reason)));
  return found && `From ${from.name} to ${to.name}, ${found.reason}.`;
}

/** Returns a sentence if one of two members refuses the certificate of the other. */
export const tlsErrorBetween = (one: SurveyedMember, other: SurveyedMember): string | undefined =>
  refusalOf(other, one) ?? refusalOf(one, other);
