/** Describes the operations and watches of a history in a few words each. */
import type { Operation as Shown } from "../report/model.ts";
import type { KeyValue, Operation, Request, Response, WatchRecord, WatchStream } from "./history.ts";

const LONGEST_VALUE = 16;
const MOST_PAIRS = 4;

export function describeRequest(request: Request): string {
  switch (request.kind) {
    case "range": {
      const revision = request.revision > 0 ? ` of revision ${request.revision}` : "";
      return `${request.serializable ? "serializable " : ""}get ${keysOf(request)}${revision}`;
    }
    case "put":
      return `put ${pairOf(request)}${request.lease === 0n ? "" : ` lease ${request.lease}`}`;
    case "deleteRange":
      return `delete ${keysOf(request)}`;
    case "txn": {
      const [success, failure] = [request.success, request.failure].map((ops) => ops.map(describeRequest).join(", "));
      return `txn if (${request.compare.map(keysOf).join()}) then (${success}) else (${failure})`;
    }
    default:
      return `${request.kind} ${fieldsOf(request)}`.trim();
  }
}

/** An operation that has not returned lasts until `end`. */
export function shownOperation({ client, member, request, invoked, returned, outcome }: Operation, end: number): Shown {
  const result = outcome.kind === "ok" ? describeResponse(outcome.response) : outcome.reason;
  return {
    client: clientName(client),
    member: `m${member}`,
    kind: request.kind === "range" && request.serializable ? "serializable" : request.kind,
    text: `${describeRequest(request)} → ${result}`,
    from: invoked.at,
    until: returned?.at ?? end,
    outcome: outcome.kind,
  };
}

export function shownWatch({ client, member, records }: WatchStream): Shown[] {
  return records.map((record) => ({
    client: `${clientName(client)} watches`,
    member: `m${member}`,
    kind: "watch",
    text: `watch ${describeRecord(record)}`,
    from: record.at,
    until: record.at,
    outcome: "ok",
    isWait: true,
  }));
}

function clientName(client: number): string {
  return `client ${client}`;
}

function describeResponse(response: Response): string {
  const revision = `revision ${response.revision}`;
  if (response.kind === "range") return `${revision}: ${few(response.kvs.map(pairOf))}`;
  if (response.kind === "txn") return `${revision}: ${response.succeeded ? "then" : "else"}`;
  return `${revision} ${fieldsOf({ ...response, revision: undefined })}`.trim();
}

function describeRecord(record: WatchRecord): string {
  if (record.kind === "create") return `create ${keysOf(record.request)} from revision ${record.request.startRevision}`;
  if (record.kind !== "response") return `${record.kind} ${fieldsOf({ ...record, at: undefined, seq: undefined })}`;
  const { watchId, events, ...rest } = record.response;
  const changes = events.map(({ kind, kv }) => `${kind} ${kv.key}@${kv.modRevision}`);
  return `${watchId} → ${events.length > 0 ? few(changes) : fieldsOf(rest)}`;
}

function few(texts: readonly string[]): string {
  const more = texts.length > MOST_PAIRS ? ` and ${texts.length - MOST_PAIRS} more` : "";
  return texts.length === 0 ? "nothing" : `${texts.slice(0, MOST_PAIRS).join(", ")}${more}`;
}

function keysOf({ key, rangeEnd }: { readonly key: string; readonly rangeEnd: string }): string {
  return rangeEnd === "" ? key : `${key}..${rangeEnd}`;
}

function pairOf({ key, value }: Pick<KeyValue, "key" | "value">): string {
  return `${key}=${value.length > LONGEST_VALUE ? `${value.slice(0, LONGEST_VALUE)}…` : value}`;
}

/** The simple fields that are set. */
function fieldsOf(record: object): string {
  return Object.entries(record)
    .filter(([name, value]) => name !== "kind" && typeof value !== "object" && (value || name === "ttlSeconds"))
    .map(([name, value]) => `${name}=${value}`)
    .join(" ");
}
