import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { type ClusterPlan, type MemberPlan, memberFlags } from "./cluster-plan.ts";

const READY = '"ready to serve client requests"';
const program = fileURLToPath(new URL("../../../bin/quorate", import.meta.url));

export interface MemberEnd {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** The last error that the member reported, or "" if it reported none. */
  readonly error: string;
}

export interface MemberEvents {
  started(member: LocalMember): void;
  /** The member wrote a line to its log. */
  logged(member: LocalMember, line: string): void;
  ready(member: LocalMember): void;
  /** The process has ended, and `logged` had its last line. */
  ended(member: LocalMember, end: MemberEnd): void;
}

/** A member of the cluster of `npm start`. Its process can be started again after it has ended. */
export class LocalMember {
  readonly plan: MemberPlan;
  readonly #cluster: ClusterPlan;
  readonly #events: MemberEvents;
  #state: "starting" | "ready" | "restarting" | "ended" = "ended";
  #child: ChildProcess | undefined;
  #restart: NodeJS.Timeout | undefined;
  #error = "";

  constructor(cluster: ClusterPlan, plan: MemberPlan, events: MemberEvents) {
    this.#cluster = cluster;
    this.plan = plan;
    this.#events = events;
  }

  /** "restarting" between the end of a process and the start of the next one. */
  get state(): "starting" | "ready" | "restarting" | "ended" {
    return this.#state;
  }

  /** Undefined if the last process could not be started. */
  get pid(): number | undefined {
    return this.#child?.pid;
  }

  start(): void {
    this.#state = "starting";
    this.#error = "";
    // In its own process group, the member does not receive the Ctrl-C of the terminal: `stop` is called instead. If this
    // program is killed, the member notices the closed IPC channel and stops.
    const child = spawn(program, memberFlags(this.#cluster, this.plan), {
      stdio: ["ignore", "pipe", "pipe", "ipc"],
      detached: true,
      env: { ...process.env, QUORATE_NODE: process.execPath },
    });
    this.#child = child;
    for (const stream of [child.stdout, child.stderr]) {
      // There are no streams if this process has too many open files.
      if (stream != null) createInterface({ input: stream }).on("line", (line) => this.#onLine(line));
    }
    child.on("error", (error) => {
      this.#error = error.message;
      if (child.pid === undefined) this.#onEnd(null, null);
    });
    child.on("close", (code, signal) => this.#onEnd(code, signal));
    this.#events.started(this);
  }

  startAfter(delayMs: number): void {
    this.#state = "restarting";
    this.#restart = setTimeout(() => this.start(), delayMs);
  }

  /** `ended` is called if a process runs. */
  stop(): void {
    clearTimeout(this.#restart);
    if (this.#state === "restarting") this.#state = "ended";
    else this.#child?.kill("SIGTERM");
  }

  #onEnd(code: number | null, signal: NodeJS.Signals | null): void {
    if (this.#state === "ended") return;
    this.#state = "ended";
    this.#events.ended(this, { code, signal, error: this.#error });
  }

  #onLine(line: string): void {
    this.#events.logged(this, line);
    this.#error = errorIn(line) ?? this.#error;
    if (this.#state !== "starting" || !line.includes(READY)) return;
    this.#state = "ready";
    this.#events.ready(this);
  }
}

/** The log is JSON. A wrong setting is reported as plain text, before there is a log. */
function errorIn(line: string): string | undefined {
  if (!line.startsWith("{")) return line.trim() === "" ? undefined : line;
  if (!line.startsWith('{"level":"error"')) return undefined;
  try {
    const { error, msg } = JSON.parse(line) as { error?: unknown; msg?: unknown };
    return String(error ?? msg);
  } catch {
    // The member was killed while it wrote the line.
    return line;
  }
}
