import type { Operation, Verdict } from "../../report/model.ts";
import type { KeyValue, Request, Response, WatchMessage } from "../../simulator/history.ts";
import type { Entry } from "../history.ts";

export type { Operation, Verdict };

const VIOLATIONS_SHOWN = 3;

/** Collects the verdict of one checker. */
export class Findings {
  readonly #name: string;
  readonly #least: Readonly<Record<string, number>>;
  readonly #counts = new Map<string, number>();
  readonly #messages: string[] = [];
  readonly #evidence = new Set<Entry>();
  #at: number | undefined;

  /** `least`: what the checker counts, and how many of each a round needs to prove anything. */
  constructor(name: string, least: Readonly<Record<string, number>>) {
    this.#name = name;
    this.#least = least;
    for (const what of Object.keys(least)) this.#counts.set(what, 0);
  }

  count(what: string, by = 1): void {
    this.#counts.set(what, (this.#counts.get(what) ?? 0) + by);
  }

  report(message: string, ...evidence: readonly (Entry | undefined)[]): void {
    if (this.#messages.push(message) > VIOLATIONS_SHOWN) return;
    for (const entry of evidence) if (entry !== undefined) this.#evidence.add(entry);
    if (this.#evidence.size > 0) this.#at ??= Math.max(...[...this.#evidence].map(({ from }) => from));
  }

  verdict(): Verdict {
    const counts = [...this.#counts];
    const tooFew = counts
      .filter(([what, count]) => count < (this.#least[what] ?? 0))
      .map(([what, count]) => `too little to check: ${count} ${what}, fewer than ${this.#least[what]}`);
    const shown = this.#messages.slice(0, VIOLATIONS_SHOWN);
    if (this.#messages.length > shown.length) shown.push(`and ${this.#messages.length - shown.length} more`);
    const problems = shown.length > 0 ? shown : tooFew;
    return {
      name: this.#name,
      isSatisfied: problems.length === 0,
      checked: counts.reduce((sum, [, count]) => sum + count, 0),
      summary: problems.length > 0 ? problems.join("; ") : counts.map(([what, count]) => `${count} ${what}`).join(", "),
      evidence: [...this.#evidence].map(operationOf).sort((a, b) => a.from - b.from),
      at: this.#at,
    };
  }
}

export function operationOf(entry: Entry): Operation {
  const { client, member, from, until } = entry;
  const timed = { client, member, from, until };
  switch (entry.kind) {
    case "call": {
      const { request, outcome } = entry;
      const result = outcome.kind === "ok" ? responseText(outcome.response) : outcome.reason;
      return { ...timed, kind: request.kind, text: `${requestText(request)}: ${result}`, outcome: outcome.kind };
    }
    case "watch":
      return { ...timed, kind: "watch", text: `stream ${entry.stream}: ${watchText(entry.message)}`, outcome: "ok" };
    case "hold":
      return { ...timed, kind: "hold", text: `holds lock ${entry.lock} with token ${entry.token}`, outcome: "ok" };
    case "stuck":
      return { ...timed, kind: entry.work, text: entry.text, outcome: "unknown" };
    default: {
      const { kind, subject, outcome } = entry;
      const result = outcome.kind === "ok" ? "ok" : outcome.reason;
      return { ...timed, kind, text: `${kind} ${subject}: ${result}`, outcome: outcome.kind };
    }
  }
}

/** Omits the padding of a value. */
export function pairText({ key, value }: Pick<KeyValue, "key" | "value">): string {
  return `${key}=${value.replace(/·+$/, "")}`;
}

function rangeText({ key, rangeEnd }: { readonly key: string; readonly rangeEnd: string }): string {
  if (key === "\0") return "all keys";
  return rangeEnd === "" ? key : `${key}..${rangeEnd.replace(/[\0\xff]$/, "")}`;
}

function requestText(request: Request): string {
  switch (request.kind) {
    case "put":
      return `put ${pairText(request)}${request.lease === 0n ? "" : ` with lease ${request.lease}`}`;
    case "range": {
      const at = request.revision > 0 ? ` at revision ${request.revision}` : "";
      return `get ${rangeText(request)}${at}${request.serializable ? " (serializable)" : ""}`;
    }
    case "deleteRange":
      return `delete ${rangeText(request)}`;
    case "txn": {
      const [success, failure] = [request.success, request.failure].map((ops) => ops.map(requestText).join(", "));
      return `if (${request.compare.map(rangeText).join(", ")}) then (${success}) else (${failure})`;
    }
    case "compact":
      return `compact to ${request.revision}`;
    default:
      return "id" in request ? `${request.kind} ${request.id}` : request.kind;
  }
}

function responseText(response: Response): string {
  const at = `revision ${response.revision}`;
  if (response.kind === "txn") return `${response.succeeded ? "then" : "else"}, ${at}`;
  if (response.kind === "deleteRange") return `${response.deleted} deleted, ${at}`;
  if (response.kind !== "range") return "ttlSeconds" in response ? `${response.ttlSeconds} s` : at;
  const [first] = response.kvs;
  return `${response.count === 1 && first !== undefined ? pairText(first) : `${response.count} keys`}, ${at}`;
}

function watchText(message: WatchMessage): string {
  if (message.kind === "create") return `watch ${rangeText(message.request)} from ${message.request.startRevision}`;
  if (message.kind !== "response") return message.kind === "end" ? message.reason : "asks for progress";
  const { events, revision, created, canceled } = message.response;
  if (events.length === 0) return `${canceled ? "canceled" : created ? "created" : "progress"} at revision ${revision}`;
  const shown = events.slice(0, 5).map(({ kind, kv }) => `${kind} ${pairText(kv)} at ${kv.modRevision}`);
  return `${shown.join(", ")}${events.length > shown.length ? ", ..." : ""}`;
}
