/**
 * Runs the program of go/requests. Its arguments are a command and a job in JSON. `list` prints the rows. `run` reads the
 * length of each turn from a line of its input, and prints the turn's summary. `fill` and `reset` print a line when they are done.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { gatewayRoutes } from "../../src/server/client-port/json/gateway-routes.ts";
import { root } from "../../test/support/cluster.ts";
import { buildGoProgram } from "../go-program.ts";
import type { Running } from "../peers/stores.ts";
import { httpUrlsOf } from "../production/cluster.ts";
import type { Callers, Row, Setting } from "./rows.ts";

/** For the preparation of a row, and for the last operations and checks of a turn. */
const GRACE_SECONDS = 300;
/** The first path of a method wins, because the others are outdated. */
const JSON_PATHS = Object.fromEntries([...gatewayRoutes].reverse().map(([path, method]) => [method, path]));

interface Options {
  readonly seed: number;
  /** A directory with ca.crt, client.crt and client.key. */
  readonly certificates: string;
  readonly signal: AbortSignal;
}

export class GoClients {
  readonly #program: string;
  readonly #options: Options;

  private constructor(program: string, options: Options) {
    this.#program = program;
    this.#options = options;
  }

  static async build(options: Options): Promise<GoClients> {
    return new GoClients(await buildGoProgram("requests", join(root, ".tools", "bench")), options);
  }

  async rows(): Promise<Row[]> {
    const listed: Omit<Row, "open">[] = JSON.parse(await this.#start(["list"], root).nextLine(0));
    return listed.map((row) => ({ ...row, open: async (store) => this.#open(store, row.setting, row.name) }));
  }

  /** `fill` creates the data of the setting. `reset` removes what a row has left. */
  async prepare(command: "fill" | "reset", store: Running, setting: Setting): Promise<void> {
    await this.#start([command, this.#jobOf(store, setting)], store.cluster.directory).nextLine(0);
  }

  #open(store: Running, setting: Setting, name: string): Callers {
    const { child, nextLine, closed } = this.#start(
      ["run", this.#jobOf(store, setting, name)],
      store.cluster.directory,
    );
    return {
      async turn(seconds) {
        child.stdin.write(`${seconds}\n`);
        return JSON.parse(await nextLine(seconds));
      },
      async end() {
        child.stdin.end();
        await closed;
      },
    };
  }

  #jobOf({ cluster, isQuorate }: Running, setting: Setting, row = ""): string {
    const { seed, certificates } = this.#options;
    const { binary } = cluster.member(0);
    return JSON.stringify({
      row,
      setting,
      seed,
      certificates,
      command: isQuorate ? binary : join(dirname(binary), "etcdctl"),
      endpoints: cluster.endpoints.map((endpoint) => `${setting === "production" ? "https" : "http"}://${endpoint}`),
      httpEndpoints: httpUrlsOf(cluster),
      jsonPaths: JSON_PATHS,
    });
  }

  #start(words: readonly string[], cwd: string) {
    // The user's variables, such as ETCDCTL_ENDPOINTS, must not reach the commands.
    const env = { PATH: process.env["PATH"], QUORATE_NODE: process.execPath };
    const { signal } = this.#options;
    const child = spawn(this.#program, words, { cwd, env, signal });
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const complaint = text(child.stderr);
    const closed = once(child, "close").catch((error: Error) => [error.message]);
    // A write fails if the program has ended. `nextLine` reports why.
    child.stdin.on("error", () => undefined);

    async function nextLine(seconds: number): Promise<string> {
      const timer = setTimeout(() => child.kill(), 1_000 * (seconds + GRACE_SECONDS));
      const { value, done } = await lines.next();
      clearTimeout(timer);
      if (!done) return value;
      const [code] = await closed;
      signal.throwIfAborted();
      throw new Error((await complaint).trim() || `the clients have ended with ${code ?? "a timeout"}`);
    }
    return { child, nextLine, closed };
  }
}
