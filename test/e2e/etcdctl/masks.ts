import type { Side } from "./side.ts";

/** The part of a side that masks use. */
type Known = Pick<Side, "isKnown">;
type Mask<K extends Known = Known> = (text: string, side: K) => string;

export const chain =
  <K extends Known = Known>(...masks: readonly Mask<K>[]): Mask<K> =>
  (text, side) =>
    masks.reduce((masked, mask) => mask(masked, side), text);

/** For lists whose order depends on ids or on timing. */
export const anyOrder: Mask = (text) =>
  text
    .replace(/\[(?=\{)|(?<=\})\]/g, "\n")
    .split(/\n|(?<=\}),\s?(?=\{)|, (?=\d+: \{)|(?<=[="0-9]),(?=m\d=)/)
    .sort()
    .join("\n");

/** The member list for the start of a new member. The last entry has the closing quote. */
export const initialCluster: Mask = (text) => text.replace(/^(ETCD_INITIAL_CLUSTER=)"(.*)"$/m, "$1\n$2");

/** The columns of a table are as wide as their widest cell. */
const anyWidth: Mask = (text) => text.replace(/^\+-[-+]+$/gm, "+-+").replace(/ +/g, " ");

/** Versions, sizes, and the number of log entries. */
export const ownFigures: Mask = chain(anyWidth, (text) =>
  text
    .replace(/\b3\.\d+\.\d+\b/g, "VERSION")
    .replace(/\b[\d.]+ [kM]?B\b/g, "SIZE")
    .replace(/("(?:dbSize|dbSizeInUse|raftIndex|raftAppliedIndex)":)\d+/g, "$1N")
    .replace(/("(?:DBSize|DBSizeInUse|RaftIndex|RaftAppliedIndex)" : )\d+/g, "$1N")
    .replace(/, \d+, \d+, $/gm, ", INDEX, INDEX, ")
    .replace(/\| \d+ \| \d+ \| +\|$/gm, "| INDEX | INDEX | |"),
);

export const times: Mask = chain(anyWidth, (text) => text.replace(/\b[\d.]+(?:ms|µs|s)\b/g, "TIME"));

/** Ids of leases and of added members: everything that looks like an id and does not belong to the initial cluster. */
export const chosenIds: Mask = (text, side) =>
  text
    .replace(/\b(?:[0-9a-f]{10,16}|\d{12,20})\b/g, (id) => (side.isKnown(id) ? id : "CHOSEN"))
    // Short ids are padded.
    .replace(/ +(?=CHOSEN)/g, " ")
    // Keys below "mutex/" and "president-" end with a lease id.
    .replace(/"key":"(bXV0ZXgv|cHJlc2lkZW50)[^"]*"/g, '"key":"$1"');

/** The remaining seconds of 600. Granted seconds are not masked. */
export const secondsLeft: Mask = (text) =>
  text.replace(/(remaining\(|"ttl":|"TTL" : )(?:5\d\d|600)(?=s?\b)/g, "$1LEFT");

/** A progress notification may be repeated before the watch is stopped. */
export const repeatedProgress: Mask = (text) => text.replace(/^(progress notify: \d+\n)\1+/gm, "$1");

/** A member sends history in slices that have a time limit, so it may need several responses with the same header. */
export function joinedResponses(text: string): string {
  const [header] = /^1: \{.*?\}, |^(?:"\w+" : \d+\n){4}|^\{"Header":.*?"Events":\[/.exec(text) ?? [];
  if (header === undefined) return text;
  if (!header.startsWith("{")) return header + text.replaceAll(header, "");
  return text.replaceAll(`],"CompactRevision":0,"Canceled":false,"Created":false}\n${header}`, ",");
}
