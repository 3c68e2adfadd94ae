/** Starts the processes of the clients (clients/process.ts), which record their history in the directory of a round. */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { fileURLToPath } from "node:url";
import type { Answer, Order } from "./clients/process.ts";
import { PASSWORD, type Settings } from "./clients/site.ts";
import { now } from "./events.ts";
import { appendHistory } from "./history.ts";

export interface ClientOptions {
  readonly directory: string;
  readonly seed: number;
  /** `host:port`, or URLs. */
  readonly endpoints: readonly string[];
  /** The clients create users and enable authentication. */
  readonly withUsers: boolean;
  /** Changes the command of each process, for example to run it in a network namespace. */
  readonly wrap?: ((command: string[]) => string[]) | undefined;
  /** The name of the member in the history. Default: the endpoint. */
  readonly nameOf?: ((endpoint: string) => string) | undefined;
  /** The authority for `https` endpoints. */
  readonly caFile?: string | undefined;
}

export interface Clients {
  readonly root?: { readonly name: string; readonly password: string };
  setEndpoints(endpoints: readonly string[]): void;
  /** Compacts as far as the checkers allow, which need every revision. Returns what has happened. */
  compact(): Promise<string>;
  /** Stops the requests, waits for leases to expire, reads all keys at each member, and lets the watches catch up. */
  finish(): Promise<void>;
  kill(): void;
}

const PROGRAM = fileURLToPath(new URL("clients/process.ts", import.meta.url));
const ROOT = fileURLToPath(new URL("../..", import.meta.url));

class ClientProcess {
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>;
  readonly #waiting = new Map<number, (text: string) => void>();
  #orders = 0;
  #isEndExpected = false;
  /** Why the process has ended. */
  failure: string | undefined;

  constructor(settings: Settings, wrap = (command: string[]) => command) {
    const [program = "", ...words] = wrap([process.execPath, "--import", "tsx", PROGRAM, JSON.stringify(settings)]);
    this.#child = spawn(program, words, { cwd: ROOT, stdio: ["pipe", "pipe", "pipe"] });
    let errors = "";
    const note = (error: unknown): void => {
      errors += String(error);
    };
    this.#child.stderr.on("data", note);
    this.#child.stdin.on("error", note);
    this.#child.on("error", note);
    createInterface({ input: this.#child.stdout }).on("line", (line) => {
      const { id, text } = JSON.parse(line) as Answer;
      this.#waiting.get(id)?.(text);
      this.#waiting.delete(id);
    });
    this.#child.on("close", (code, signal) => {
      const text = `the process of clients has ended with ${signal ?? code}: ${errors}`;
      this.failure = text;
      if (!this.#isEndExpected) {
        const timed = { client: settings.role, member: "", from: now(), until: now() };
        appendHistory(settings.directory, "failures", [{ ...timed, kind: "stuck", work: "process", text }]);
      }
      for (const answer of this.#waiting.values()) answer(text);
    });
  }

  /** Resolves when the order is carried out, or the process has ended. */
  ask(order: Order): Promise<string> {
    if (this.failure !== undefined) return Promise.resolve(this.failure);
    const id = ++this.#orders;
    this.#child.stdin.write(`${JSON.stringify({ id, order })}\n`);
    return new Promise((resolve) => this.#waiting.set(id, resolve));
  }

  kill(): void {
    this.#isEndExpected = true;
    this.#child.stdin.end();
    this.#child.kill("SIGKILL");
  }
}

/** The cluster must be new, and serve requests until this has resolved. */
export async function startClients(options: ClientOptions): Promise<Clients> {
  const { directory, seed, withUsers, caFile, wrap, nameOf = (endpoint) => endpoint } = options;
  const targetsOf = (endpoints: readonly string[]) =>
    endpoints.map((endpoint) => ({ endpoint, name: nameOf(endpoint) }));
  const start = (role: Settings["role"]): ClientProcess =>
    new ClientProcess({ directory, seed, role, withUsers, caFile, targets: targetsOf(options.endpoints) }, wrap);
  const watches = start("watches");
  const writers = [start("keys"), start("sessions")];
  const all = [watches, ...writers];
  const kill = (): void => {
    for (const each of all) each.kill();
  };
  await watches.ask({ kind: "setUp" });
  await Promise.all(all.map((each) => each.ask({ kind: "start" })));
  const failure = all.find((each) => each.failure !== undefined)?.failure;
  if (failure !== undefined) {
    kill();
    throw new Error(failure);
  }
  return {
    ...(withUsers ? { root: { name: "root", password: PASSWORD } } : {}),
    setEndpoints(endpoints) {
      for (const each of all) void each.ask({ kind: "targets", targets: targetsOf(endpoints) });
    },
    compact: () => watches.ask({ kind: "compact" }),
    async finish() {
      // The journal ends last, so that it has every revision that any client has seen.
      await Promise.all(writers.map((each) => each.ask({ kind: "finish" })));
      await watches.ask({ kind: "finish" });
      kill();
    },
    kill,
  };
}
