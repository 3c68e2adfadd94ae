/** Problems that clients cause. */
import { keyText } from "../../../api/key-text.ts";
import { sizeText } from "../../cli/terminal/size-text.ts";
import { clientLabel, OTHERS } from "../../cli/usage/cells.ts";
import { type ClientLine, summaryOf } from "../../cli/usage/summary.ts";
import { commandOf, type Rule } from "../evidence.ts";
import { usageIn } from "../survey.ts";
import { counted, listed, percent } from "../wording.ts";

/** Per second. One of them makes a cluster busy. The time is that of 25 calls that always run; fewer may only show a slow member. */
const BUSY = { requests: 2_000, bytes: 10e6, timeMs: 25_000 };
const DOMINANT_SHARE = 2 / 3;
/** A program may spread its calls over a connection to each of five members. */
const CONNECTION_SHARE = 0.1;
const LINES = 30;

export const dominantClient: Rule = (evidence) => {
  const { total, clients, prefixes, missing } = summaryOf(usageIn(evidence.survey), "load", LINES);
  const bytes = total.receivedBytes + total.sentBytes;
  if (total.requests < BUSY.requests && bytes < BUSY.bytes && total.timeMs < BUSY.timeMs) return [];
  // The last one is the most exact: a connection follows its host, and a host its user.
  const client = clients.findLast(({ share }) => share >= DOMINANT_SHARE);
  if (client === undefined || clientLabel(client) === OTHERS) return [];
  const isOwn = ({ name, address }: ClientLine): boolean =>
    name === client.name && (client.address === "" || address.startsWith(`${client.address}:`));
  const connections = clients.filter((line) => line.member !== "" && line.share >= CONNECTION_SHARE && isOwn(line));
  const prefix = prefixes.findLast(({ share }) => share >= DOMINANT_SHARE)?.prefix;
  const traffic = sizeText(Math.round(client.receivedBytes + client.sentBytes));
  const sentences = [
    `It causes ${counted(Math.round(client.requests), "request")} and ${traffic} per second, typically ${client.method}.`,
    connections.length > 0 && `Its busiest connections: ${listed(connections.map(({ address }) => address))}.`,
    prefix && `Most of the load is on ${keyText(prefix)}.`,
    missing.length > 0 && `The clients of ${listed(missing.map(({ member }) => member))} are not counted.`,
  ];
  return {
    kind: "dominant-client",
    severity: "notice",
    title: `The client ${keyText(clientLabel(client))} causes ${percent(client.share)} of the load of a busy cluster`,
    meaning: sentences.filter(Boolean).join(" "),
    ifIgnored: "Other clients still get their turn, but the members have little reserve, and writes fill the store.",
    nextStep: "If this load is not intended, find the program with `ss -tnp` on its machine. To see all clients:",
    command: commandOf(evidence, ["top", "--clients"]),
    manual: "monitor.md#find-a-greedy-client",
  };
};
