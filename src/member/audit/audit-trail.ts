import type { Entry } from "../../../raft/types.ts";
import { hexId } from "../../api/ids.ts";
import { keyText, nameText } from "../../api/key-text.ts";
import { IntegerTable } from "../../platform/integer-table.ts";
import type { AuditCall, AuditLine, AuditOutput } from "../../platform/logging/audit-line.ts";
import type { Part } from "../../replica/part.ts";
import { keyOf } from "../../replica/proposals.ts";
import { decodeCommand } from "../../state/entry.ts";
import type { Applied, Cluster } from "../../state/machine.ts";
import { addChanges, addRequest, idText } from "./fields.ts";

/** A proposal can be applied after its call has failed. The clients of this many are remembered. */
const MAX_ABANDONED = 8_192;
/** The commands of a member itself that get a line. The others only keep the cluster running. */
const OWN_COMMANDS = /^(leaseRevoke|compaction|alarm|auth[A-Z].*|put|txn|deleteRange)$/;

/** The call of a client that has proposed a command. */
export interface AuditOrigin extends AuditCall {
  /** The id of its proposal, until that is applied. */
  awaited: bigint | undefined;
  /** A line has its change. */
  isRecorded: boolean;
}

export interface AuditTrailDeps {
  readonly output: AuditOutput;
  readonly cluster: Pick<Cluster, "members">;
  /** Whether a caller in this member waits for the request. */
  readonly isWaiting: (requestId: bigint) => boolean;
}

/**
 * Records changes of keys and leases when they are applied, because only then the keys of a range or a lease are known.
 *
 * The log has no addresses, so a change is recorded by the member that has received it. Deletions are also recorded by all
 * others: that member may be an etcd, or may have crashed.
 */
export class AuditTrail implements Part {
  readonly output: AuditOutput;
  readonly #deps: AuditTrailDeps;
  readonly #origins = new IntegerTable<AuditOrigin>();
  /** A ring. */
  readonly #abandoned: AuditOrigin[] = [];
  #abandonedCount = 0;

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

  applied(outcome: Applied, entry: Entry): void {
    const { requestId, events, leases, revision, result, command } = outcome;
    if (command === undefined) return;
    const origin = this.#origins.size === 0 ? undefined : this.#origins.get(keyOf(requestId));
    if (origin?.awaited === requestId) {
      this.forget(origin);
      if (events.length === 0 && leases.length === 0) return;
      origin.isRecorded = true;
      const { user, address, operation } = origin;
      const only = events.length === 1 && leases.length === 0 ? events[0] : undefined;
      if (only?.type === "put") this.output.writePut(origin, revision, keyText(only.key));
      else this.#write({ user, address, operation, outcome: "ok", revision }, outcome);
    } else if (this.#deps.isWaiting(requestId)) {
      if (result.kind !== "error" && OWN_COMMANDS.test(command)) this.#writeOwn(command, outcome, entry);
    } else if (command !== "put" && events.some(({ type }) => type === "delete")) {
      this.#writeForeign(command, outcome, entry);
    }
  }

  #writeOwn(command: string, outcome: Applied, entry: Entry): void {
    const operation = command === "leaseRevoke" ? "LeaseExpire" : operationOf(command);
    const line: AuditLine = { operation, outcome: "ok", revision: outcome.revision };
    const decoded = decodeCommand(entry.data);
    if (decoded.kind === "command") addRequest(line, decoded.request[decoded.command.name] as object);
    this.#write(line, outcome);
  }

  #writeForeign(command: string, outcome: Applied, entry: Entry): void {
    const decoded = decodeCommand(entry.data);
    const name = (decoded.kind === "command" && decoded.request.header?.username) || "";
    // In the log, an expiry looks like a revoke by root.
    const mayBeExpiry = command === "leaseRevoke" && (name === "" || name === "root");
    // A request id begins with the end of the member's id (G-15).
    const members = this.#deps.cluster.members().filter(({ id }) => (id & 0xffffn) === outcome.requestId >> 48n);
    const line: AuditLine = {
      user: mayBeExpiry ? undefined : nameText(name),
      via: members.map(({ id, name }) => nameText(name) || hexId(id)).join(" or ") || "a former member",
      operation: mayBeExpiry ? "LeaseEnd" : operationOf(command),
      outcome: "ok",
      revision: outcome.revision,
    };
    this.#write(line, outcome);
  }

  #write(line: AuditLine, { events, leases, requestId }: Applied): void {
    addChanges(line, events);
    if (leases[0] !== undefined) line.lease = idText(leases[0].id);
    if (line.deleted !== undefined) line.id = idText(requestId);
    this.output.write(line);
  }

  forget(origin: AuditOrigin): void {
    if (origin.awaited !== undefined) this.#origins.delete(keyOf(origin.awaited));
    origin.awaited = undefined;
  }
}

/** The gRPC method that has the same effect. */
function operationOf(command: string): string {
  if (command === "compaction") return "Compact";
  return command.replace(/^auth(?=User|Role)/, "").replace(/^./, (first) => first.toUpperCase());
}
