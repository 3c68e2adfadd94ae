import {
  type Command,
  type Header,
  History,
  type LogEntry,
  type Operation,
  type Outcome,
  type Probe,
  type Request,
  type Response,
  type Violation,
} from "../history.ts";
import { type Change, isReadTxn, Model, minTtlSeconds } from "./model.ts";
import { type Placement, placeOperations } from "./placement.ts";
import { readAt } from "./reads.ts";
import { buildTruth, type Truth } from "./truth.ts";
import type { Verdict } from "./verdict.ts";

/** The probe of a member that starts without data. */
export const STARTED = {
  kind: "started",
  term: 1,
  vote: 0,
  commit: 0,
  appliedIndex: 0,
  firstIndex: 1,
  log: [],
} as const;

export const UNKNOWN: Outcome = { kind: "unknown", reason: "timed out" };

export function messages({ violations }: { readonly violations: readonly Violation[] }): string {
  return violations.map(({ message }) => message).join("\n");
}

/**
 * A cluster without errors, for tests of checkers. The model executes the commands and records the history of a correct
 * run. A test changes a response to introduce an error.
 */
export class FakeCluster {
  now = 0;
  readonly history: History;
  readonly model: Model;
  #index = 0;

  constructor(maxDrift = 0) {
    const facts = { electionMs: 1000, heartbeatMs: 100, maxDrift, expiriesPerSecond: 1_000 };
    this.history = new History(facts, () => this.now);
    this.model = new Model(minTtlSeconds(facts));
  }

  /**
   * A member applies a command of the log, whether a client requested it or not. `revision` is the revision that it
   * reports.
   */
  execute(command: Command, revision?: number): { readonly outcome: Outcome; readonly changes: readonly Change[] } {
    const { result, changes } = this.model.execute(command);
    const entry: LogEntry = { index: ++this.#index, term: 2, hash: this.#index };
    this.probe({ member: 1, life: 1, kind: "applied", entry, command, revision: revision ?? this.model.revision });
    const outcome: Outcome =
      result.kind === "ok" ? result : { kind: "refused", reason: `etcdserver: ${result.reasons[0]}` };
    return { outcome, changes };
  }

  probe(probe: Probe): void {
    this.history.probe(probe);
  }

  /** Sends one request and returns its operation. `change` can make the response wrong. */
  ask(request: Request, change: (outcome: Outcome) => Outcome = (outcome) => outcome, client = 1): Operation {
    const operation = this.history.invoke(client, 1, request);
    this.now += 1;
    const outcome = this.answer(request);
    this.now += 1;
    this.history.settle(operation, change(outcome));
    return operation;
  }

  /** Sends one request, whose response has these wrong fields. */
  askWrong(request: Request, fields: object | ((right: Response) => object)): void {
    this.ask(request, (outcome) => {
      if (outcome.kind !== "ok") return outcome;
      const wrong = typeof fields === "function" ? fields(outcome.response) : fields;
      return { kind: "ok", response: { ...outcome.response, ...wrong } };
    });
  }

  /** Records a call with this response, without executing it. */
  answered(request: Request, response: Response, member = 1, header?: Header): void {
    this.history.settle(this.history.invoke(1, member, request), { kind: "ok", response, header });
  }

  answer(request: Request): Outcome {
    const { revision, leases } = this.model;
    if (request.kind === "range" || (request.kind === "txn" && isReadTxn(request))) {
      return { kind: "ok", response: readAt(this.model, request, revision).response };
    }
    switch (request.kind) {
      case "txn":
      case "put":
      case "deleteRange":
      case "compact":
      case "leaseGrant":
      case "leaseRevoke":
        return this.execute(request).outcome;
      case "leaseKeepAlive": {
        const ttlSeconds = leases.get(request.id)?.ttlSeconds ?? 0;
        return { kind: "ok", response: { kind: "leaseKeepAlive", revision, id: request.id, ttlSeconds } };
      }
      default:
        throw new Error(`the fake cluster does not know ${request.kind}`);
    }
  }

  truth(): Truth {
    return buildTruth(this.history);
  }

  check(checker: (history: History, truth: Truth, placement: Placement) => Verdict): Verdict {
    const truth = this.truth();
    return checker(this.history, truth, placeOperations(this.history, truth));
  }

  /** The messages of all violations. */
  said(checker: Parameters<FakeCluster["check"]>[0]): string {
    return messages(this.check(checker));
  }
}
