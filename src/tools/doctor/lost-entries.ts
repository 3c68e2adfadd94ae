/**
 * Finds stalled followers of etcd, whose leaders do not report them. A leader repeats entries until
 * they are acknowledged. So it sends many more bytes than arrive, even when no client writes any more.
 */
import type { Evidence } from "./evidence.ts";
import type { Vitals } from "./vitals.ts";

/** A leader may pause for some seconds between its repetitions. */
const REPETITION_MS = 4_000;
export const LOSS_WINDOW_MS = 6_000;
/** Members are not asked at the same instant, so their counts always differ a little. */
const LOSS_FACTOR = 1.5;
const PACKET_BYTES = 1_500;

/** The bytes from the leader to a follower, while the follower has learned of no commit. */
function quietTraffic({ leader, members, history, survey }: Evidence, id: string) {
  if (leader === undefined || leader.vitals.stalledPeers !== undefined) return undefined;
  const counts = (from: Vitals | undefined, to: Vitals | undefined) => {
    const sent = from?.measured?.peers.get(id)?.sentBytes;
    const received = to?.measured?.peers.get(leader.id)?.receivedBytes;
    return sent === undefined || received === undefined ? undefined : { sent, received, committed: to?.committed };
  };
  const sample = history.find(({ at }) => survey.at - at <= LOSS_WINDOW_MS) ?? history.at(-1);
  const then = counts(sample?.vitals.get(leader.id), sample?.vitals.get(id));
  const now = counts(leader.vitals, members.find((member) => member.id === id)?.vitals);
  if (sample === undefined || then === undefined || now === undefined || now.committed !== then.committed)
    return undefined;
  return {
    ms: survey.at - sample.at,
    sent: now.sent - then.sent,
    received: now.received - then.received,
    everLost: now.sent - now.received,
  };
}

export function losesEntries(evidence: Evidence, id: string): boolean {
  const traffic = quietTraffic(evidence, id);
  return traffic !== undefined && traffic.received > 0 && traffic.sent > LOSS_FACTOR * traffic.received;
}

/** Whether bytes were lost at some time, and the samples are too recent to tell whether that goes on. */
export const needsLongerLook = (evidence: Evidence): boolean =>
  evidence.members.some(({ id }) => {
    const traffic = quietTraffic(evidence, id);
    return traffic !== undefined && traffic.ms < REPETITION_MS && traffic.everLost > PACKET_BYTES;
  });
