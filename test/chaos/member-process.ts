/** One member of a round, with a supervisor that starts it again. Several faults can act on it at the same time. */
import { type ChildProcess, spawn } from "node:child_process";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { now, recordEvent } from "./events.ts";
import { ORDERS, type Order } from "./inside/orders.ts";
import type { Place } from "./network.ts";
import type { Program } from "./programs.ts";

/** A member that keeps ending would fill the report. */
const MOST_PROBLEMS = 3;

interface Life {
  readonly child: ChildProcess;
  readonly ended: Promise<void>;
  /** Until then, a fault explains the end of the process. */
  mayEndUntil: number;
  lastError: string;
}

export class MemberProcess {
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

  constructor(
    name: string,
    place: Place,
    directory: string,
    program: Program,
    tls: { peers: boolean; clients: boolean },
  ) {
    this.name = name;
    this.place = place;
    this.program = program;
    this.clientUrl = `${tls.clients ? "https" : "http"}://${place.host}:${place.clientPort}`;
    this.peerUrl = `${tls.peers ? "https" : "http"}://${place.host}:${place.peerPort}`;
    this.dataDir = join(directory, "data", name);
    this.#directory = directory;
  }

  get pid(): number | undefined {
    return this.#life?.child.pid;
  }

  /** Ends the process, and keeps it down until `release`. Returns whether it was running. */
  async hold(signal: "SIGKILL" | "SIGTERM"): Promise<boolean> {
    this.#holds++;
    const life = this.#life;
    life?.child.kill(signal);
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
    return this.#life?.child.kill("SIGSTOP") ?? false;
  }

  resume(): void {
    if (--this.#pauses === 0) this.#life?.child.kill("SIGCONT");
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
    // Sending fails only if the process has just ended. The next one gets the orders at its start.
    if (this.#life?.child.connected) this.#life.child.send(this.#currentOrders(), () => undefined);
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
    const child = spawn(command, words, {
      env: { PATH: process.env["PATH"], UV_THREADPOOL_SIZE: "16", [ORDERS]: JSON.stringify(this.#currentOrders()) },
      stdio: ["ignore", "ignore", "pipe", this.program.isTestBuild ? "ipc" : "ignore"],
    });
    const ended = new Promise<void>((resolve) => {
      child.once("close", (code, signal) => {
        this.#ended(life, signal ?? `code ${code}`);
        resolve();
      });
    });
    const life: Life = { child, ended, mayEndUntil: 0, lastError: "" };
    this.#life = life;
    this.#log(`nemesis: started at ${now().toFixed(0)}`);
    child.on("message", (id) => {
      const state = this.#orders.get(String(id));
      if (state) state.hasEffect = true;
    });
    if (child.stderr) createInterface(child.stderr).on("line", (line) => this.#read(life, line));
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

  #log(line: string): void {
    appendFileSync(join(this.#directory, `${this.name}.log`), `${line}\n`);
  }
}
