import { ResponseHeader, sizeInternalRaftRequest, type TxnResponse } from "../../../proto/generated/etcdserverpb.ts";
import { type CallLimits, withLimits } from "../../api/call-limits.ts";
import type { Caller, Credentials, Origin } from "../../api/caller.ts";
import { errors } from "../../api/errors.ts";
import type { Waiter } from "../../api/waiter.ts";
import type { Env } from "../../platform/env.ts";
import type { Logger } from "../../platform/logging/log.ts";
import type { Replicator } from "../replication/replicator.ts";
import { type Access, putAccesses, txnAccesses } from "../state/auth/access.ts";
import type { Command } from "../state/command.ts";
import { quotaBytes } from "../state/commands/lookup.ts";
import type { Leases } from "../state/machine.ts";
import { hasOnlyNestedPuts, withOuterPut } from "../state/nested-puts.ts";
import { copiedBytes, workOf } from "../state/work.ts";
import type { AccessControl } from "./auth/access-control.ts";
import { checkAuthBudget } from "./auth/auth-budget.ts";
import type { PrefixQuotas } from "./prefix-quotas.ts";
import { type OpenHeader, Submission, type SubmissionDeps } from "./submission.ts";
import type { Upkeep } from "./upkeep/upkeep.ts";

/** Compactions, alarms, logins and changes of users have their own share, so they do not wait for the writes of their client. */
const UPKEEP = Symbol("upkeep");
const isUpkeep = ({ put, txn, deleteRange, leaseGrant, leaseRevoke }: Command): boolean =>
  (put ?? txn ?? deleteRange ?? leaseGrant ?? leaseRevoke) === undefined;

/** The memory of a waiting command besides its bytes: its objects, promises and timer. */
const WAITING_OVERHEAD_BYTES = 2_048;

type Call = CallLimits & Credentials & Origin;

/** Submits the commands of clients. Checks the quotas before a command is proposed, and again before the response. */
export class ClientWrites {
  readonly #env: Env;
  readonly #replicator: Replicator;
  readonly #access: AccessControl;
  readonly #upkeep: Upkeep;
  readonly #prefixQuotas: PrefixQuotas | undefined;
  readonly #submissions: SubmissionDeps;
  #waitingBytes = 0;

  constructor(
    env: Env,
    log: Logger,
    replicator: Replicator,
    access: AccessControl,
    upkeep: Upkeep,
    prefixQuotas?: PrefixQuotas,
  ) {
    this.#prefixQuotas = prefixQuotas;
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
  readonly submit = (command: Command, call: Call, waiter: Waiter<unknown>): void => {
    if (command.txn !== undefined && hasOnlyNestedPuts(command.txn)) {
      this.submit({ txn: withOuterPut(command.txn) }, call, unwrapping(waiter));
      return;
    }
    const caller = this.#access.proposerOf(command, call);
    if (caller === undefined) {
      this.#submitWithoutLogin(command, call, waiter);
      return;
    }
    if (this.#prefixQuotas === undefined) this.#submitWithinStore(command, call, waiter, caller);
    else this.#submitWithinPrefixes(this.#prefixQuotas, command, call, waiter, caller);
  };

  #submitWithinPrefixes(
    quotas: PrefixQuotas,
    command: Command,
    call: Call,
    waiter: Waiter<unknown>,
    caller: Caller,
  ): void {
    const growth = quotas.mostGrowth(command);
    if (growth.length === 0) {
      this.#submitWithinStore(command, call, waiter, caller);
      return;
    }
    const { reads, machine } = this.#replicator;
    const submit = (): void => {
      const reservation = quotas.reserve(growth, waiter);
      try {
        this.#submitWithinStore(command, call, reservation, caller);
      } catch (error) {
        quotas.release(growth);
        throw error;
      }
    };
    // A caller without the permissions must neither hold the room of others, nor learn their use from a refusal.
    const { auth, leases } = machine;
    const isDenied = auth.isEnabled && accessesOf(leases, command).some((access) => auth.refusal(caller, access));
    if (!isDenied && quotas.takesAtOnce(growth)) {
      submit();
      return;
    }
    const prepare = async (): Promise<void> => {
      // The client may have deleted keys through another member.
      await reads.barrier(call);
      for (const access of accessesOf(leases, command)) this.#access.check(call, access);
    };
    const bytes = sizeInternalRaftRequest(command) + WAITING_OVERHEAD_BYTES;
    const queue = () => quotas.queue(growth, { command, call, bytes, prepare, submit });
    if (isDenied) this.#wait(command, waiter, () => prepare().then(queue));
    else queue().catch((error: unknown) => waiter.fail(error));
  }

  #submitWithinStore(command: Command, call: Call, waiter: Waiter<unknown>, caller: Caller): void {
    const costs = quotaBytes(command);
    const submission = new Submission(this.#submissions, costs, waiter);
    if (this.#submitIfRoom(command, call, submission, caller)) return;
    const since = this.#env.now();
    this.#wait(command, waiter, async () => {
      do await withLimits(this.#env, this.#upkeep.quota.waitForRoom(costs, since), call);
      while (!this.#submitIfRoom(command, call, submission, caller));
    });
  }

  /** Runs the steps before a proposal. Commands that wait are not proposals yet, so their memory is counted separately. */
  #wait(command: Command, waiter: Waiter<unknown>, steps: () => Promise<void>): void {
    if (this.#waitingBytes > this.#replicator.config.limits.pendingProposalBytes) throw errors.tooManyRequests;
    const bytes = sizeInternalRaftRequest(command) + WAITING_OVERHEAD_BYTES;
    this.#waitingBytes += bytes;
    steps()
      .finally(() => {
        this.#waitingBytes -= bytes;
      })
      .catch((error: unknown) => waiter.fail(error));
  }

  /** Appends no entry, unless this member was behind and authentication has been disabled. */
  #submitWithoutLogin(command: Command, call: Call, waiter: Waiter<unknown>): void {
    const { config, reads, machine } = this.#replicator;
    if (sizeInternalRaftRequest(command) > config.maxRequestBytes) throw errors.requestTooLarge;
    this.#wait(command, waiter, async () => {
      await reads.barrier(call);
      if (this.#access.proposerOf(command, call) !== undefined) return this.submit(command, call, waiter);
      const response = this.#access.answerWithoutLog(command, call);
      waiter.succeed({ ...response, header: this.header(machine.mvcc.currentRevision) });
    });
  }

  /**
   * Checks the quota and proposes the command in one synchronous step, so that the check of the next command counts this one.
   * Many commands may have waited for the same space. Returns false if there is no room.
   */
  #submitIfRoom(command: Command, call: Call, submission: Submission, caller: Caller): boolean {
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

function accessesOf(leases: Leases, { put, txn }: Command): readonly Access[] {
  if (put !== undefined) return putAccesses(leases, put);
  return txn === undefined ? [] : txnAccesses(leases, txn);
}

/** Gives the waiter the response of the transaction that `withOuterPut` has wrapped. */
function unwrapping(waiter: Waiter<unknown>): Waiter<TxnResponse> {
  return {
    succeed: ({ header, responses }) => waiter.succeed({ ...responses[0]?.response?.value, header }),
    fail: (error) => waiter.fail(error),
  };
}
