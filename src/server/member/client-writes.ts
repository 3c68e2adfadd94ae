import { ResponseHeader, sizeInternalRaftRequest, type TxnResponse } from "../../../proto/generated/etcdserverpb.ts";
import { type CallLimits, withLimits } from "../../api/call-limits.ts";
import type { Caller, Credentials, Origin } from "../../api/caller.ts";
import { errors } from "../../api/errors.ts";
import type { Waiter } from "../../api/waiter.ts";
import type { Env } from "../../platform/env.ts";
import type { Logger } from "../../platform/logging/log.ts";
import type { Replicator } from "../replication/replicator.ts";
import type { Command } from "../state/command.ts";
import { quotaBytes } from "../state/commands/lookup.ts";
import { hasOnlyNestedPuts, withOuterPut } from "../state/nested-puts.ts";
import { copiedBytes, workOf } from "../state/work.ts";
import type { AccessControl } from "./auth/access-control.ts";
import { checkAuthBudget } from "./auth/auth-budget.ts";
import { type OpenHeader, Submission, type SubmissionDeps } from "./submission.ts";
import type { Upkeep } from "./upkeep/upkeep.ts";

/** Compactions, alarms, logins and changes of users have their own share, so they do not wait for the writes of their client. */
const UPKEEP = Symbol("upkeep");
const isUpkeep = ({ put, txn, deleteRange, leaseGrant, leaseRevoke }: Command): boolean =>
  (put ?? txn ?? deleteRange ?? leaseGrant ?? leaseRevoke) === undefined;

/** The memory of a waiting command besides its bytes: its objects, promises and timer. */
const WAITING_OVERHEAD_BYTES = 2_048;

/** Submits the commands of clients. Checks the quota before a command is proposed, and again before the response. */
export class ClientWrites {
  readonly #env: Env;
  readonly #replicator: Replicator;
  readonly #access: AccessControl;
  readonly #upkeep: Upkeep;
  readonly #submissions: SubmissionDeps;
  #waitingBytes = 0;

  constructor(env: Env, log: Logger, replicator: Replicator, access: AccessControl, upkeep: Upkeep) {
    this.#env = env;
    this.#replicator = replicator;
    this.#access = access;
    this.#upkeep = upkeep;
    this.#submissions = {
      log,
      acceptance: (costs) => upkeep.acceptance(costs),
      complete: (header) => this.#complete(header),
    };
  }

  /** See Server.submit. */
  readonly submit = (command: Command, call: CallLimits & Credentials & Origin, waiter: Waiter<unknown>): void => {
    if (command.txn !== undefined && hasOnlyNestedPuts(command.txn)) {
      this.submit({ txn: withOuterPut(command.txn) }, call, unwrapping(waiter));
      return;
    }
    const caller = this.#access.proposerOf(command, call);
    if (caller === undefined) {
      this.#submitWithoutLogin(command, call, waiter);
      return;
    }
    const costs = quotaBytes(command);
    const submission = new Submission(this.#submissions, costs, waiter);
    if (this.#submitIfRoom(command, call, submission, caller)) return;
    // Commands that wait for space are not proposals yet, so they are counted separately.
    if (this.#waitingBytes > this.#replicator.config.limits.pendingProposalBytes) throw errors.tooManyRequests;
    const since = this.#env.now();
    const admitted = async (): Promise<void> => {
      do await withLimits(this.#env, this.#upkeep.quota.waitForRoom(costs, since), call);
      while (!this.#submitIfRoom(command, call, submission, caller));
    };
    // The costs for the quota leave out parts of a command, such as its comparisons.
    const bytes = sizeInternalRaftRequest(command) + WAITING_OVERHEAD_BYTES;
    this.#waitingBytes += bytes;
    admitted()
      .finally(() => {
        this.#waitingBytes -= bytes;
      })
      .catch((error: unknown) => waiter.fail(error));
  };

  /** Appends no entry, unless this member was behind and authentication has been disabled. */
  #submitWithoutLogin(command: Command, call: CallLimits & Credentials & Origin, waiter: Waiter<unknown>): void {
    const { config, reads, machine } = this.#replicator;
    const bytes = sizeInternalRaftRequest(command);
    if (bytes > config.maxRequestBytes) throw errors.requestTooLarge;
    if (this.#waitingBytes > config.limits.pendingProposalBytes) throw errors.tooManyRequests;
    this.#waitingBytes += bytes + WAITING_OVERHEAD_BYTES;
    reads
      .barrier(call)
      .finally(() => {
        this.#waitingBytes -= bytes + WAITING_OVERHEAD_BYTES;
      })
      .then(() => {
        if (this.#access.proposerOf(command, call) !== undefined) return this.submit(command, call, waiter);
        const response = this.#access.answerWithoutLog(command, call);
        waiter.succeed({ ...response, header: this.header(machine.mvcc.currentRevision) });
      })
      .catch((error: unknown) => waiter.fail(error));
  }

  /**
   * Checks the quota and proposes the command in one synchronous step, so that the check of the next command counts this one.
   * Many commands may have waited for the same space. Returns false if there is no room.
   */
  #submitIfRoom(
    command: Command,
    call: CallLimits & Credentials & Origin,
    submission: Submission,
    caller: Caller,
  ): boolean {
    if (!this.#upkeep.hasRoom(submission.costs)) return false;
    const { machine, proposals } = this.#replicator;
    const name = isUpkeep(command) ? UPKEEP : caller.user || (call.certificateName ?? "");
    if (name === UPKEEP) checkAuthBudget(command, machine.auth, this.#upkeep.memory, proposals.heapBytes);
    const writer = { name, origin: call, work: workOf(machine, command), copiedBytes: copiedBytes(machine, command) };
    proposals.propose(command, call, submission, undefined, caller, writer);
    return true;
  }

  header(revision: number): ResponseHeader {
    const header = ResponseHeader.create({ revision });
    this.#complete(header);
    return header;
  }

  #complete(header: OpenHeader): void {
    header.clusterId = this.#replicator.clusterId;
    header.memberId = this.#replicator.memberId;
    header.raftTerm = this.#replicator.machine.appliedTerm;
  }
}

/** Gives the waiter the response of the transaction that `withOuterPut` has wrapped. */
function unwrapping(waiter: Waiter<unknown>): Waiter<TxnResponse> {
  return {
    succeed: ({ header, responses }) => waiter.succeed({ ...responses[0]?.response?.value, header }),
    fail: (error) => waiter.fail(error),
  };
}
