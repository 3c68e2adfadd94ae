import { type ConfChange, ConfChangeType } from "../../../../proto/generated/raftpb.ts";
import { assert, must } from "../../../../raft/assert.ts";
import type { Entry } from "../../../../raft/types.ts";
import { withRoleFlags } from "../../../../storage/member-role.ts";
import type { KeyEvent } from "../../../../storage/mvcc/mvcc.ts";
import { parseObject } from "../../../../storage/stored-json.ts";
import type { CallLimits } from "../../../api/call-limits.ts";
import type { Credentials } from "../../../api/caller.ts";
import { hexId } from "../../../api/ids.ts";
import { keyText, nameText } from "../../../api/key-text.ts";
import { IntegerTable } from "../../../platform/integer-table.ts";
import type { AuditCall, AuditLine, AuditOutput } from "../../../platform/logging/audit-line.ts";
import type { Part } from "../../replication/part.ts";
import { keyOf } from "../../replication/proposals.ts";
import { decodeCommand, decodeConfChange } from "../../state/entry.ts";
import type { Applied, Cluster } from "../../state/machine.ts";
import { addRequest, ChangedKeys, denialLine, idText } from "./fields.ts";

/** A proposal can be applied after its call has failed. The clients of this many are remembered. */
const MAX_ABANDONED = 8_192;

/** The call of a client that has proposed a command. */
export interface AuditOrigin extends AuditCall {
  /** The id of its proposal, until that is applied. */
  awaited: bigint | undefined;
  /** A line has its change. */
  isRecorded: boolean;
  /** The state machine has denied its command while the call was waiting. */
  denial?: Error;
}

export interface AuditTrailDeps {
  readonly output: AuditOutput;
  readonly cluster: Pick<Cluster, "members" | "member">;
  /** Whether a caller in this member waits for the request. */
  readonly isWaiting: (requestId: bigint) => boolean;
}

/**
 * Records changes of keys, leases and members when they are applied. Only then the keys of a range or a lease are known, and
 * many changes come from no call.
 *
 * The log has no addresses, so a change is recorded by the member that has received it. Deletions and membership changes
 * are also recorded by all others: that member may be an etcd, or may have crashed.
 */
export class AuditTrail implements Part {
  readonly output: AuditOutput;
  readonly #deps: AuditTrailDeps;
  readonly #origins = new IntegerTable<AuditOrigin>();
  /** A ring. */
  readonly #abandoned: AuditOrigin[] = [];
  #abandonedCount = 0;
  /** From the slices of the current entry. */
  #earlier: ChangedKeys | undefined;

  constructor(deps: AuditTrailDeps) {
    this.output = deps.output;
    this.#deps = deps;
  }

  proposed(origin: AuditOrigin, requestId: bigint): void {
    this.forget(origin);
    origin.awaited = requestId;
    this.#origins.set(keyOf(requestId), origin);
  }

  /** Must be called at the end of each call that has proposed. */
  ended(origin: AuditOrigin): void {
    if (origin.awaited === undefined) return;
    const at = this.#abandonedCount++ % MAX_ABANDONED;
    const oldest = this.#abandoned[at];
    if (oldest !== undefined) this.forget(oldest);
    this.#abandoned[at] = origin;
  }

  /** Records the denial or the change of a request that another member has forwarded. */
  async forwarded<T>(
    call: AuditCall,
    request: object,
    serve: (listeners: Pick<CallLimits & Credentials, "proposalListener" | "denialListener">) => Promise<T>,
  ): Promise<T> {
    const origin: AuditOrigin = { ...call, user: nameText(call.user), awaited: undefined, isRecorded: false };
    return await serve({
      proposalListener: { proposed: (id) => this.proposed(origin, id), withdrawn: () => this.forget(origin) },
      denialListener: { denied: (error) => this.writeRequest(denialLine(origin, error), request) },
    }).finally(() => this.ended(origin));
  }

  writeRequest(line: AuditLine, request: object): void {
    addRequest(line, request);
    this.output.write(line);
  }

  appliedInPart(events: readonly KeyEvent[]): void {
    if (events.length > 0) this.#earlier = (this.#earlier ?? new ChangedKeys()).add(events);
  }

  applied(outcome: Applied, entry: Entry): void {
    const { requestId, events, result, command } = outcome;
    const found = this.#origins.size === 0 ? undefined : this.#origins.get(keyOf(requestId));
    const origin = found?.awaited === requestId ? found : undefined;
    if (origin !== undefined) this.forget(origin);
    if (command === undefined) {
      // The entries of term 1 bootstrap the cluster.
      const isChange = outcome.confChange !== undefined && result.kind !== "error" && entry.term > 1;
      if (isChange) this.#writeMembership(origin, outcome, entry);
    } else if (origin !== undefined) {
      this.#writeCalled(origin, outcome, entry);
    } else if (this.#deps.isWaiting(requestId)) {
      if (result.kind !== "error") this.#writeOwn(command, outcome, entry);
    } else if (command !== "put" && (this.#earlier?.hasDeleted || events.some(({ type }) => type === "delete"))) {
      this.#writeForeign(command, outcome, entry);
    }
    this.#earlier = undefined;
  }

  #writeCalled(origin: AuditOrigin, outcome: Applied, entry: Entry): void {
    const { requestId, events, earlierEvents, leases, revision, result } = outcome;
    if (result.kind === "error" && result.isDenial) {
      if (this.#deps.isWaiting(requestId)) origin.denial = result.error;
      else this.writeRequest(denialLine(origin, result.error), commandOf(entry).request);
    }
    const changes = earlierEvents + events.length + leases.length;
    if (changes === 0) return;
    origin.isRecorded = true;
    const { user, address, operation } = origin;
    const only = changes === 1 ? events[0] : undefined;
    if (only?.type === "put") this.output.writePut(origin, revision, keyText(only.key));
    else this.#write({ user, address, operation, outcome: "ok", revision }, outcome);
  }

  #writeMembership(origin: AuditOrigin | undefined, { requestId }: Applied, entry: Entry): void {
    const change = must(decodeConfChange(entry.data), "a membership change that was applied");
    // The changes of a forced cluster have no request.
    const isOwn = requestId === 0n || this.#deps.isWaiting(requestId);
    const source = origin ? { user: origin.user, address: origin.address } : !isOwn && { via: this.#via(requestId) };
    const line: AuditLine = { ...source, operation: memberOperationOf(change), outcome: "ok" };
    if (requestId !== 0n) line.id = idText(requestId);
    if (origin !== undefined) origin.isRecorded = true;
    const member = this.#deps.cluster.member(change.nodeId);
    this.writeRequest(line, { ID: change.nodeId, ...(member && withRoleFlags(member)) });
  }

  #writeOwn(command: string, outcome: Applied, entry: Entry): void {
    const { request, isRoutine } = commandOf(entry);
    if (isRoutine) return;
    const operation = command === "leaseRevoke" ? "LeaseExpire" : operationOf(command);
    const line: AuditLine = { operation, outcome: "ok", revision: outcome.revision };
    addRequest(line, request);
    this.#write(line, outcome);
  }

  /** A request id begins with the end of the member's id (G-15). */
  #via(requestId: bigint): string {
    const members = this.#deps.cluster.members().filter(({ id }) => (id & 0xffffn) === requestId >> 48n);
    return members.map(({ id, name }) => nameText(name) || hexId(id)).join(" or ") || "a former member";
  }

  #writeForeign(command: string, outcome: Applied, entry: Entry): void {
    const name = commandOf(entry).user;
    // In the log, an expiry looks like a revoke by root.
    const mayBeExpiry = command === "leaseRevoke" && (name === "" || name === "root");
    const line: AuditLine = {
      user: mayBeExpiry ? undefined : nameText(name),
      via: this.#via(outcome.requestId),
      operation: mayBeExpiry ? "LeaseEnd" : operationOf(command),
      outcome: "ok",
      revision: outcome.revision,
    };
    this.#write(line, outcome);
  }

  #write(line: AuditLine, { events, leases, requestId }: Applied): void {
    (this.#earlier ?? new ChangedKeys()).add(events).copyTo(line);
    if (leases[0] !== undefined) line.lease = idText(leases[0].id);
    if (line.deleted !== undefined) line.id = idText(requestId);
    this.output.write(line);
  }

  forget(origin: AuditOrigin): void {
    if (origin.awaited !== undefined) this.#origins.delete(keyOf(origin.awaited));
    origin.awaited = undefined;
  }
}

function commandOf({ data }: Entry) {
  const decoded = decodeCommand(data);
  assert(decoded.kind === "command", "an applied command cannot be decoded");
  const { request, command } = decoded;
  const user = request.header?.username ?? "";
  return { user, request: request[command.name] as object, isRoutine: command.definition.isRoutine };
}

function memberOperationOf({ type, context }: ConfChange): string {
  if (type === ConfChangeType.ConfChangeRemoveNode) return "MemberRemove";
  if (type === ConfChangeType.ConfChangeUpdateNode) return "MemberUpdate";
  if (type === ConfChangeType.ConfChangeDemote) return "MemberDemote";
  return parseObject(Buffer.from(context).toString())["isPromote"] ? "MemberPromote" : "MemberAdd";
}

/** The gRPC method that has the same effect. */
function operationOf(command: string): string {
  if (command === "compaction") return "Compact";
  return command.replace(/^auth(?=User|Role)/, "").replace(/^./, (first) => first.toUpperCase());
}
