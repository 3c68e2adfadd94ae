/** Runs the driver of one kind of client, and speaks its protocol. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client, ClientKind, ClientSettings, Listener } from "./client.ts";
import type { ClientPrograms } from "./programs.ts";
import type { Order, Outcome, Report } from "./protocol.ts";

const LOG_CHARACTERS = 8_000;
/** Some clients wait for a cluster without any limit. */
const OPENING_MS = 120_000;

export class ClientProcess {
  readonly #kind: ClientKind;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #ended: Promise<void>;
  readonly #listeners = new Map<number, Listener>();
  readonly #waiters = new Map<number, (outcome: Outcome) => void>();
  #lastId = 0;
  #isClosed = false;
  #log = "";

  /** `wrapper` is a command that executes the driver, such as nsenter. If the driver dies, an uncaught error says so. */
  constructor(programs: ClientPrograms, kind: ClientKind, wrapper: readonly string[] = []) {
    const program = programs[kind];
    if (program === undefined) throw new Error(`the driver of ${kind} was not prepared`);
    const [file, ...words] = [...wrapper, ...program.command];
    this.#kind = kind;
    // The driver inherits no other variable, so no proxy comes between it and the members.
    this.#child = spawn(file as string, words, { env: { PATH: process.env.PATH, ...program.env } });
    this.#child.stderr.setEncoding("utf8").on("data", (text: string) => {
      this.#log = (this.#log + text).slice(-LOG_CHARACTERS);
    });
    this.#child.stdin.on("error", (error) => {
      this.#log += `\nAn order could not be sent: ${error.message}`;
    });
    createInterface(this.#child.stdout).on("line", (line) => this.#onReport(JSON.parse(line)));
    this.#ended = new Promise((resolve) => {
      this.#child.on("close", (code, signal) => {
        resolve();
        if (this.#isClosed && code === 0) return;
        const reason = `the driver of ${kind} has ended with ${signal ?? code}`;
        this.#refuseOrders(reason);
        throw new Error(`${reason}:\n${this.#log}`);
      });
    });
  }

  /** The end of what the driver and its clients have logged. */
  get log(): string {
    return this.#log;
  }

  /** Starts a user with its own connections. Resolves when both watches are established and the lease is granted. */
  async open(settings: ClientSettings, listener: Listener): Promise<Client> {
    const user = ++this.#lastId;
    this.#listeners.set(user, listener);
    const opened = this.#ask({ kind: "open", id: user, settings }, "ready");
    const late = sleep(OPENING_MS, undefined, { ref: false }).then(() => {
      throw new Error(`it was not ready within ${OPENING_MS} ms`);
    });
    const { lease } = await Promise.race([opened, late]).catch((error: Error) => {
      throw new Error(`the ${this.#kind} client did not start: ${error.message}\n${this.#log}`);
    });
    return {
      lease,
      call: async (kind, value) => (await this.#ask({ kind, id: ++this.#lastId, user, value }, "answer")).answer,
    };
  }

  /** Ends all users without revoking their leases. Calls in flight fail, and the listeners hear nothing more. */
  async close(): Promise<void> {
    this.#refuseOrders("the driver was closed");
    this.#child.stdin.end();
    await this.#ended;
  }

  #refuseOrders(reason: string): void {
    this.#isClosed = true;
    for (const [id, waiter] of this.#waiters) waiter({ kind: "failure", id, reason });
  }

  async #ask<Kind extends Outcome["kind"]>(order: Order, expected: Kind): Promise<Outcome & { kind: Kind }> {
    if (this.#isClosed) throw new Error("the driver was closed");
    const outcome = await new Promise<Outcome>((resolve) => {
      this.#waiters.set(order.id, resolve);
      this.#child.stdin.write(`${JSON.stringify(order)}\n`);
    });
    this.#waiters.delete(order.id);
    if (outcome.kind === "failure") {
      throw Object.assign(new Error(outcome.reason), { mayBeApplied: outcome.mayBeApplied ?? true });
    }
    if (outcome.kind !== expected) throw new Error(`the driver has reported ${outcome.kind}, not ${expected}`);
    return outcome as Outcome & { kind: Kind };
  }

  #onReport(report: Report): void {
    if (this.#isClosed) return;
    if (report.kind === "change") known(this.#listeners, report.user).onChange(report.watch, report.pair);
    else if (report.kind === "lost") known(this.#listeners, report.user).onLoss(report.what, report.reason);
    else known(this.#waiters, report.id)(report);
  }
}

function known<Value>(values: ReadonlyMap<number, Value>, id: number): Value {
  const value = values.get(id);
  if (value === undefined) throw new Error(`a driver has reported the unknown id ${id}`);
  return value;
}
