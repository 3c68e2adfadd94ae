/** What a member of a recovered cluster tells the other members in its settings, so that only one of their clusters continues. */
import * as v from "valibot";
import { parseAddress } from "../../platform/network/address.ts";
import { count, listOf, objectOf, parseAs } from "../../platform/schemas.ts";
import type { Recovery } from "../datadir/timeline/recovery.ts";
import { asTimeline, type Timeline } from "../datadir/timeline/timeline-file.ts";
import { answerIn, outcomeOf, type UntimedQuestion } from "../peer/question.ts";
import { RECOVERY_PATH } from "../peer/timeline-claim.ts";
import type { PeerAsker } from "./survey.ts";

export interface Standing {
  readonly name: string;
  readonly urls: readonly string[];
  /** Before the first start, this is the timeline that the member will begin. */
  readonly timeline: Timeline & { readonly recovery: Recovery };
  /** The peer URLs of the other members in its settings, and in the record of its recovery. */
  readonly known: readonly string[];
  /** The peer URLs of each other member in its member list. */
  readonly listed: readonly (readonly string[])[];
  /** False until its first start has decided that it runs. */
  readonly hasRun: boolean;
  readonly hasLeader: boolean;
  readonly hasWrites: boolean;
  readonly revision: number;
  /** The id of the timeline to which the member has given way, and in which it wants a place. */
  readonly follows?: string | undefined;
}

/** `url` is the address at which it has answered. */
export type Answered = Standing & { readonly url: string };

export interface Meeting {
  readonly own: Standing;
  readonly others: readonly Answered[];
}

const standingSchema = objectOf<Standing>({
  name: v.string(),
  urls: listOf(v.string()),
  timeline: v.custom((value) => asTimeline(value)?.recovery !== undefined),
  known: listOf(v.string()),
  listed: listOf(listOf(v.string())),
  hasRun: v.boolean(),
  hasLeader: v.boolean(),
  hasWrites: v.boolean(),
  revision: count,
  follows: v.optional(v.string()),
});

export const RECOVERY: UntimedQuestion<Standing> = {
  method: "GET",
  path: RECOVERY_PATH,
  read: ({ body }) => parseAs(standingSchema, body),
};

export const overlap = (one: readonly string[], other: readonly string[]): boolean =>
  one.some((item) => other.includes(item));

export const lists = ({ listed }: Standing, urls: readonly string[]): boolean => overlap(listed.flat(), urls);

/** Only members of recovered clusters answer. An answer counts only if the address is one of the member's own. */
export async function standingsAt(urls: readonly string[], timeoutMs: number, deps: PeerAsker): Promise<Answered[]> {
  const ask = async (url: string): Promise<Answered | []> => {
    if (parseAddress(url) === undefined) return [];
    const standing = answerIn(await outcomeOf(RECOVERY, deps.askPeer(url, RECOVERY.path, timeoutMs)));
    return standing?.urls.includes(url) ? { ...standing, url } : [];
  };
  return (await Promise.all([...new Set(urls)].map(ask))).flat();
}
