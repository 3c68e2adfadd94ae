import { decode } from "../../../proto/codec.ts";
import { InternalRaftRequest } from "../../../proto/generated/etcdserverpb.ts";
import type { Compare, History, Operation, ProbeChecker, Report, Request, Stamp } from "../history.ts";
import { commandOfRequest, PERMISSION_REFUSALS } from "../wire.ts";
import { readKind } from "./reads.ts";
import { type Touched, UserModel } from "./user-model.ts";
import { Findings, type Verdict } from "./verdict.ts";

/** Permissions from one entry of the log on. */
interface Era {
  /** When the first member applied the entry. */
  readonly applied: Stamp;
  readonly model: UserModel;
}

/** Compares each decision about an entry of the log with the model, and remembers the permissions over time. */
export function createPermissions(report: Report, keys: readonly string[]): ProbeChecker & { eras: readonly Era[] } {
  const eras: Era[] = [{ applied: { at: 0, seq: 0 }, model: new UserModel() }];
  const counts = { decisions: 0, denied: 0 };
  let latest = 0;

  const compare = (
    model: UserModel,
    { header }: InternalRaftRequest,
    touched: readonly Touched[],
    isDenied: boolean,
  ) => {
    if (touched.length === 0) return;
    const user = header?.username ?? "";
    const isOld = (header?.authRevision ?? 0) < model.revision;
    const mayAll = !isOld && touched.every((each) => model.allows(user, each, keys));
    const caller = `user ${user}, auth revision ${header?.authRevision} of ${model.revision}`;
    if (!isDenied && !mayAll) report(`a command was applied without permission: ${caller}`);
    // A range can be denied although its user may read every key in it that exists.
    const isPlain = touched.every(({ rangeEnd }) => rangeEnd === "");
    if (isDenied && mayAll && isPlain) report(`a command was denied with permission: ${caller}`);
  };

  return {
    eras,
    counts,
    probe(probe, stamp) {
      // Every member decides alike (state-hash), so the first one is enough.
      if (probe.kind !== "decided" || probe.index <= latest) return;
      latest = probe.index;
      const request = decode(InternalRaftRequest, probe.data);
      const { model } = eras.at(-1) as Era;
      const isDenied = PERMISSION_REFUSALS.has(probe.refusal);
      const command = commandOfRequest(request);
      if (command !== undefined && model.isEnabled) {
        counts.decisions++;
        if (isDenied) counts.denied++;
        // The other keys of a lease count as well, and the model does not know them.
        if (!isDenied || !hasLease(command)) compare(model, request, touchedBy(command), isDenied);
      }
      if (probe.refusal !== "" || command !== undefined) return;
      const next = model.snapshot();
      next.apply(request);
      if (next.revision !== model.revision || next.isEnabled !== model.isEnabled)
        eras.push({ applied: stamp, model: next });
    },
  };
}

/** No user gets an answer that the permissions forbade all the while. */
export function checkAnswers(
  history: History,
  eras: readonly Era[],
  userOf: (operation: Operation) => string,
  keys: readonly string[],
): Verdict {
  const findings = new Findings("answers-permitted", ["reads"]);
  for (const operation of history.operations) {
    const { outcome, invoked, returned, request } = operation;
    const touched = touchedBy(request).filter(({ kind }) => kind === "read");
    if (outcome.kind !== "ok" || returned === undefined || touched.length === 0) continue;
    const user = userOf(operation);
    if (user === "root") continue;
    findings.count("reads");
    // A serializable read may see an old state of the member, with the permissions of that time.
    const first =
      readKind(operation) === "serializable" ? 0 : eras.findLastIndex(({ applied }) => applied.seq < invoked.seq);
    const during = eras.slice(Math.max(0, first)).filter(({ applied }) => applied.seq < returned.seq);
    if (during.some(({ model }) => touched.every((each) => model.allows(user, each, keys)))) continue;
    findings.report(`${user} got an answer to ${JSON.stringify(touched)} without permission`, returned.at);
  }
  return findings;
}

function touchedBy(op: Request): readonly Touched[] {
  switch (op.kind) {
    case "range":
      return [reading(op)];
    case "put":
      return [
        { kind: "write", key: op.key, rangeEnd: "" },
        ...(op.prevKv ? [reading({ key: op.key, rangeEnd: "" })] : []),
      ];
    case "deleteRange":
      return [{ kind: "write", key: op.key, rangeEnd: op.rangeEnd }, ...(op.prevKv ? [reading(op)] : [])];
    case "txn":
      return [...op.compare.map(reading), ...[...op.success, ...op.failure].flatMap(touchedBy)];
    default:
      return [];
  }
}

function hasLease(op: Request): boolean {
  if (op.kind === "txn") return [...op.success, ...op.failure].some(hasLease);
  return op.kind === "put" && op.lease !== 0n;
}

function reading({ key, rangeEnd }: Pick<Compare, "key" | "rangeEnd">): Touched {
  return { kind: "read", key, rangeEnd };
}
