/** One member of a round or a situation, with a supervisor that starts it again. Several faults can act on it at the same time. */
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { MemberProcess } from "../support/cluster.ts";
import { now, recordEvent } from "./events.ts";
import { ORDERS, type Order } from "./inside/orders.ts";
import type { Place } from "./network.ts";
import type { Program } from "./programs.ts";

/** A member that keeps ending would fill the report. */
const MOST_PROBLEMS = 3;

/** Which ports of a member have TLS. */
export interface Tls {
  readonly peers: boolean;
  readonly clients: boolean;
}

interface Life {
  readonly process: MemberProcess;
  readonly ended: Promise<void>;
  /** Until then, a fault explains the end of the process. */
  mayEndUntil: number;
  lastError: string;
}

export class SupervisedMember {
  readonly name: string;
  readonly place: Place;
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly dataDir: string;
  /** These apply from the next start on. */
  program: Program;
  flags: readonly string[] = [];
  /** The time after which a process that has ended starts again. */
  restartMs = 500;
  /** The last term in which it became the leader. */
  ledTerm = 0;
  /** A member without data ends if it cannot reach the others. */
  needsOthers = false;
  /** A member ends when it learns of its removal, and refuses to start again. */
  isLeaving = false;
  readonly #directory: string;
  readonly #orders = new Map<string, { readonly order: Order; hasEffect: boolean }>();
  #life: Life | undefined;
  #lastOrder = 0;
  /** It is down until the first `release`. */
  #holds = 1;
  #pauses = 0;
  #problems = 0;

  constructor(name: string, place: Place, directory: string, program: Program, tls: Tls) {
    this.name = name;
    this.place = place;
    this.program = program;
    this.clientUrl = `${tls.clients ? "https" : "http"}://${place.host}:${place.clientPort}`;
    this.peerUrl = `${tls.peers ? "https" : "http"}://${place.host}:${place.peerPort}`;
    this.dataDir = join(directory, "data", name);
    this.#directory = directory;
  }

  get pid(): number | undefined {
    return this.#life?.process.pid;
  }

  /** The log of all its processes so far. */
  get log(): string {
    return readFileSync(this.#logFile, "utf8");
  }

  /** Ends the process, and keeps it down until `release`. Returns whether it was running. */
  async hold(signal: "SIGKILL" | "SIGTERM"): Promise<boolean> {
    this.#holds++;
    const life = this.#life;
    life?.process.signal(signal);
    await life?.ended;
    return life !== undefined;
  }

  release(): void {
    this.#holds--;
    this.#start();
  }

  /** Stops the process until `resume`. Returns whether it was running. */
  pause(): boolean {
    this.#pauses++;
    this.#life?.process.signal("SIGSTOP");
    return this.#life?.process.running ?? false;
  }

  resume(): void {
    if (--this.#pauses === 0) this.#life?.process.signal("SIGCONT");
  }

  /** The current process may end by itself within this time. */
  excuse(ms: number): void {
    if (this.#life) this.#life.mayEndUntil = Math.max(this.#life.mayEndUntil, now() + ms);
  }

  /** The order also holds after a restart. The returned function ends it, and says whether it has taken effect. */
  order(order: Order): () => boolean {
    const id = String(++this.#lastOrder);
    const state = { order, hasEffect: false };
    this.#orders.set(id, state);
    this.#sendOrders();
    return () => {
      this.#orders.delete(id);
      this.#sendOrders();
      return state.hasEffect;
    };
  }

  #currentOrders(): Record<string, Order> {
    return Object.fromEntries([...this.#orders].map(([id, { order }]) => [id, order]));
  }

  #sendOrders(): void {
    // If the process has just ended, the next one gets the orders at its start.
    this.#life?.process.send(this.#currentOrders());
  }

  #start(): void {
    if (this.#holds > 0 || this.#life !== undefined) return;
    const [command = "", ...words] = [
      ...this.place.enter,
      ...this.program.command,
      `--name=${this.name}`,
      `--data-dir=${this.dataDir}`,
      `--listen-client-urls=${this.clientUrl}`,
      `--advertise-client-urls=${this.clientUrl}`,
      `--listen-peer-urls=${this.peerUrl}`,
      `--initial-advertise-peer-urls=${this.peerUrl}`,
      ...this.flags,
    ];
    const orders = JSON.stringify(this.#currentOrders());
    const env = { PATH: process.env["PATH"] ?? "", UV_THREADPOOL_SIZE: "16", [ORDERS]: orders };
    const { clientPort, peerPort } = this.place;
    const started = new MemberProcess(this.name, this.dataDir, clientPort, peerPort, words, command, env);
    started.start({
      onLine: (line) => this.#read(life, line),
      onMessage: this.program.isTestBuild ? (id) => this.#onEffect(String(id)) : undefined,
    });
    const ended = started.exited().then(({ code, signal }) => this.#ended(life, signal ?? `code ${code}`));
    const life: Life = { process: started, ended, mayEndUntil: 0, lastError: "" };
    this.#life = life;
    this.#log(`nemesis: started at ${now().toFixed(0)}`);
  }

  #onEffect(orderId: string): void {
    const state = this.#orders.get(orderId);
    if (state) state.hasEffect = true;
  }

  #read(life: Life, line: string): void {
    this.#log(line);
    if (/"msg":"(this member cannot go on|failed to start)|^\w*Error|^FATAL/.test(line)) life.lastError = line;
    const term = Number(/became leader at term (\d+)/.exec(line)?.[1] ?? 0);
    if (term === 0) return;
    this.ledTerm = term;
    recordEvent(this.#directory, { kind: "leader", member: this.name, term, at: now() });
  }

  #ended(life: Life, ending: string): void {
    this.#life = undefined;
    this.#log(`nemesis: ended with ${ending} at ${now().toFixed(0)}`);
    const isKilled = this.#holds > 0 && ["SIGKILL", "SIGTERM", "code 0"].includes(ending);
    const isExplained =
      isKilled ||
      now() < life.mayEndUntil ||
      life.lastError.includes("ordered by the nemesis") ||
      (this.needsOthers && ending === "code 1") ||
      (this.isLeaving && (ending === "code 0" || life.lastError.includes("removed")));
    if (!isExplained && this.#problems++ < MOST_PROBLEMS) {
      const text = `${this.name} ended by itself with ${ending}: ${life.lastError.slice(0, 800)}`;
      recordEvent(this.#directory, { kind: "problem", text, at: now() });
    }
    setTimeout(() => this.#start(), this.restartMs);
  }

  get #logFile(): string {
    return join(this.#directory, `${this.name}.log`);
  }

  #log(line: string): void {
    appendFileSync(this.#logFile, `${line}\n`);
  }
}
