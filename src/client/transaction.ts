import type * as pb from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { type Condition, compareOf } from "./conditions.ts";
import { CALL_OPTIONS, type CallKind, type CallOptions } from "./connection.ts";
import { type Expiry, expiryOf, writeExpiring } from "./expiry.ts";
import type { KeyContext } from "./key-context.ts";
import { checkOptions, type OptionNames } from "./known-options.ts";
import { type Operation, type ResultOf, requestOf, resultOf } from "./operations.ts";
import { countWrite } from "./pending-writes.ts";

export interface WriteOptions extends CallOptions {
  /**
   * Send the request again if a member may have carried it out but did not answer. It can then take effect twice, and a
   * transaction whose first attempt was applied can report that its conditions do not hold. Default: false, so such a
   * request rejects with an error whose `mayBeApplied` is true.
   */
  readonly repeat?: boolean;
}

export const WRITE_OPTIONS: OptionNames<WriteOptions> = { ...CALL_OPTIONS, repeat: true };

type Operations<Value> = readonly Operation<Value>[];
type ResultsOf<Value, Done extends Operations<Value>> = { readonly [At in keyof Done]: ResultOf<Value, Done[At]> };

/** `succeeded` says whether all conditions held, and so which operations were carried out. */
export type Outcome<Value, Then extends Operations<Value>, Else extends Operations<Value>> =
  | { readonly succeeded: true; readonly revision: number; readonly results: ResultsOf<Value, Then> }
  | { readonly succeeded: false; readonly revision: number; readonly results: ResultsOf<Value, Else> };

interface Plan<Value, Then extends Operations<Value>, Else extends Operations<Value>> {
  readonly conditions: readonly Condition<Value>[];
  readonly onSuccess: Then;
  readonly onFailure: Else;
}

/** Operations that are applied atomically. Each method returns a new transaction. */
export class Transaction<Value, Then extends Operations<Value> = [], Else extends Operations<Value> = []> {
  readonly #context: KeyContext<Value>;
  readonly #plan: Plan<Value, Then, Else>;

  constructor(context: KeyContext<Value>, plan: Plan<Value, Then, Else>) {
    this.#context = context;
    this.#plan = plan;
  }

  /** Adds conditions, or lists of them. Without any, the operations of `do` are carried out. */
  if(...conditions: readonly (Condition<Value> | readonly Condition<Value>[])[]): Transaction<Value, Then, Else> {
    return new Transaction(this.#context, { ...this.#plan, conditions: this.#plan.conditions.concat(...conditions) });
  }

  /** Adds operations for the case that all conditions hold. */
  do<Added extends Operations<Value>>(...operations: Added): Transaction<Value, [...Then, ...Added], Else> {
    return new Transaction(this.#context, { ...this.#plan, onSuccess: [...this.#plan.onSuccess, ...operations] });
  }

  /** Adds operations for the case that a condition does not hold. */
  else<Added extends Operations<Value>>(...operations: Added): Transaction<Value, Then, [...Else, ...Added]> {
    return new Transaction(this.#context, { ...this.#plan, onFailure: [...this.#plan.onFailure, ...operations] });
  }

  async commit(options: WriteOptions = {}): Promise<Outcome<Value, Then, Else>> {
    checkOptions("commit()", options, WRITE_OPTIONS);
    const { onSuccess, onFailure } = this.#plan;
    const write = this.#send({ ...options, isRepeatable: options.repeat ?? false });
    const response = await countWrite(this.#context.connection, write);
    const { succeeded, header } = response;
    const revision = header?.revision ?? 0;
    const results = (succeeded ? onSuccess : onFailure).map((operation, at) =>
      resultOf(operation, response.responses[at] ?? { response: undefined }, revision, this.#context),
    );
    return { succeeded, revision, results } as Outcome<Value, Then, Else>;
  }

  #send(kind: CallKind): Promise<pb.TxnResponse> {
    const { connection } = this.#context;
    const { conditions, onSuccess, onFailure } = this.#plan;
    const [success, failure] = [this.#branch(onSuccess), this.#branch(onFailure)];
    const compare = conditions.map((condition) => compareOf(condition, this.#context));
    const request = { compare, success: success.requests, failure: failure.requests };
    const send = (given: CallKind) => connection.call(rpcs.KVTxn, request, given);
    const expiries = [...success.expiries, ...failure.expiries];
    if (expiries.length === 0) return send(kind);
    const usedBy = ({ succeeded }: pb.TxnResponse) => (succeeded ? success : failure).expiries;
    return writeExpiring(connection, { expiries, send, usedBy }, kind);
  }

  #branch(operations: Operations<Value>): { requests: pb.RequestOp[]; expiries: Expiry[] } {
    const expiries = operations.map((operation) =>
      operation.kind === "put" ? expiryOf(operation.options) : undefined,
    );
    return {
      requests: operations.map((operation, at) => requestOf(operation, this.#context, expiries[at]?.lease)),
      expiries: expiries.filter((expiry) => expiry !== undefined),
    };
  }
}
