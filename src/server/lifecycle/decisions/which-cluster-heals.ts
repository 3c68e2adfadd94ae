/**
 * Whether `quorate heal` takes the data of a cluster in which the member's data has no place. A member never does that by itself,
 * because only the operator chooses between timelines.
 */
import { majority } from "../../../../raft/quorum.ts";
import { hasRun, type MemberRecord } from "../../../../storage/stored-json.ts";
import type { Config } from "../../config/config.ts";
import type { MemberList } from "../survey.ts";

export interface HealSituation {
  /** The lists of the peers that can repair the member's data as it is. They have one timeline. */
  readonly witnesses: readonly MemberList[];
  /** The lists of the peers that have a leader. */
  readonly led: readonly MemberList[];
  /** The witnesses have had the time to repair the data, or to elect a leader. */
  readonly hasWaited: boolean;
  /** --discard-own-data */
  readonly discardsOwnData: boolean;
}

export type ClusterChoice =
  /** The repair goes on with the witnesses, or waits for some. */
  | { readonly kind: "repair" }
  | { readonly kind: "replace"; readonly source: MemberList }
  | { readonly kind: "refuse"; readonly reason: string };

export const DOCTOR_ADVICE = "`quorate doctor` has the next step";

export const isOfSameCluster = (one: MemberList, other: MemberList): boolean =>
  one.clusterId === other.clusterId && (!one.claim || !other.claim || one.claim === other.claim);

export function chooseCluster({ witnesses, led, hasWaited, discardsOwnData }: HealSituation): ClusterChoice {
  if (led.some((list) => witnesses.includes(list))) return { kind: "repair" };
  const [source] = led;
  // While the command waits, the doctor sees the data of this member.
  if (source === undefined) return { kind: "repair" };
  if (!hasWaited && witnesses.length > 0 && (!discardsOwnData || mayElect(witnesses))) return { kind: "repair" };
  const rival = led.find((list) => !isOfSameCluster(list, source));
  if (rival === undefined) return { kind: "replace", source };
  // The member's own timeline may be the one to continue. The doctor decides that only while this process answers.
  if (witnesses.length > 0) return { kind: "repair" };
  const reason = `${source.url} and ${rival.url} belong to different clusters, and both have a leader: stop the unwanted one`;
  return { kind: "refuse", reason };
}

function mayElect(witnesses: readonly MemberList[]): boolean {
  const voters = witnesses[0]?.members.filter(({ role }) => role === "voter") ?? [];
  const answering = voters.filter(({ peerURLs }) => witnesses.some(({ url }) => peerURLs.includes(url)));
  return answering.length >= majority(voters.length);
}

/** The record that the member has in this list. A member that has never started may be listed under any name. */
export function recordIn({ own }: MemberList, { name }: Config): MemberRecord | undefined {
  return own !== undefined && (own.name === name || !hasRun(own)) ? own : undefined;
}

/** Returns why the member can get no record in this list. Its settings may be those of another member. */
export function recordObjection(list: MemberList, config: Config): string | undefined {
  const { url, own, members } = list;
  if (recordIn(list, config) !== undefined) return undefined;
  if (own !== undefined) {
    return (
      `${url} lists the member ${own.name} at the peer URL of this member, whose name is ${config.name}: check --name and ` +
      "--initial-advertise-peer-urls"
    );
  }
  // With --join, the cluster finds out whether that member is gone.
  const namesake = config.join ? undefined : members.find(({ name }) => name === config.name);
  return (
    namesake &&
    `${url} lists the member ${config.name} at ${namesake.peerURLs.join()}: check --name and --initial-advertise-peer-urls. If ` +
      "this member has moved, give the cluster its address with `quorate member update`"
  );
}
