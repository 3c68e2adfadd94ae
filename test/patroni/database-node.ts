import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { chownSync, closeSync, mkdirSync, openSync, readdirSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";

const CONNECT_MS = 5_000;
/** A client gives up a connection on which nothing returns. The server is not asked to cancel the statement. */
const QUERY_MS = 30_000;

/** PostgreSQL refuses to run as root. */
export interface Account {
  readonly uid?: number;
  readonly gid?: number;
}

/** Returns the account that runs the databases. Throws if it cannot use the programs. */
export function accountFor(tools: string): Account {
  if (process.getuid?.() !== 0) return {};
  const id = (flag: string): number => Number(execFileSync("id", [flag, "nobody"], { encoding: "utf8" }));
  const account = { uid: id("-u"), gid: id("-g") };
  const { status } = spawnSync("test", ["-r", join(tools, "usr", "bin", "python3.11")], { ...account, cwd: "/" });
  if (status === 0) return account;
  throw new Error(
    `PostgreSQL does not run as root, and the user nobody cannot read ${tools}: start this as another user, or move ` +
      "the project to a folder that all users can read",
  );
}

export interface NodeSettings {
  readonly name: string;
  /** Of its data, configuration and log. */
  readonly directory: string;
  readonly port: number;
  readonly restPort: number;
  /** Of the Quorate members: HOST:PORT. */
  readonly endpoints: readonly string[];
  /** The folder of scripts/install/install-patroni.sh. */
  readonly tools: string;
  readonly account: Account;
}

/** A machine with PostgreSQL and its Patroni agent. */
export class DatabaseNode {
  readonly name: string;
  readonly port: number;
  readonly #settings: NodeSettings;
  #agent: ChildProcess | undefined;

  constructor(settings: NodeSettings) {
    this.#settings = settings;
    this.name = settings.name;
    this.port = settings.port;
    const { directory, account } = settings;
    mkdirSync(directory);
    if (account.uid !== undefined && account.gid !== undefined) chownSync(directory, account.uid, account.gid);
    writeFileSync(join(directory, "patroni.yml"), JSON.stringify(configuration(settings), undefined, 2));
  }

  /** Starts the agent, which starts PostgreSQL. */
  start(): void {
    const { directory, tools, account } = this.#settings;
    const log = openSync(join(directory, "patroni.log"), "a");
    const libraries = readdirSync(join(tools, "usr", "lib")).filter((name) => name.endsWith("-linux-gnu"));
    this.#agent = spawn(join(tools, "usr", "bin", "python3.11"), ["-m", "patroni", join(directory, "patroni.yml")], {
      ...account,
      cwd: directory,
      stdio: ["ignore", log, log],
      env: {
        PATH: process.env["PATH"],
        HOME: directory,
        LC_ALL: "C.UTF-8",
        LD_LIBRARY_PATH: libraries.map((name) => join(tools, "usr", "lib", name)).join(":"),
        PYTHONPATH: join(tools, "usr", "lib", "python3", "dist-packages"),
      },
    });
    closeSync(log);
    this.#agent.on("error", (error) => process.stderr.write(`${this.name}: ${error.message}\n`));
  }

  /** Kills the agent and PostgreSQL at once, as a loss of power does. */
  kill(): void {
    for (let pids = this.#processes(); pids.length > 0; pids = this.#processes()) {
      for (const pid of pids) {
        try {
          process.kill(pid, "SIGKILL");
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
        }
      }
    }
  }

  async connect(): Promise<pg.Client> {
    const client = new pg.Client({
      host: "127.0.0.1",
      port: this.port,
      user: "postgres",
      database: "postgres",
      connectionTimeoutMillis: CONNECT_MS,
      query_timeout: QUERY_MS,
    });
    // A lost connection also fails the next query.
    client.on("error", () => undefined);
    await client.connect();
    return client;
  }

  /** Returns the roles of all nodes as this agent sees them, or undefined if it does not respond. */
  async roles(): Promise<ReadonlyMap<string, string> | undefined> {
    try {
      const response = await fetch(`http://127.0.0.1:${this.#settings.restPort}/cluster`, {
        signal: AbortSignal.timeout(CONNECT_MS),
      });
      const { members } = (await response.json()) as { members: { name: string; role: string; state: string }[] };
      const running = members.filter(({ state }) => state === "running" || state === "streaming");
      return new Map(running.map(({ name, role }) => [name, role]));
    } catch {
      return undefined;
    }
  }

  /** All of them have a working directory in the folder of the node. */
  #processes(): number[] {
    const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
    return pids.filter((pid) => this.#isInFolder(pid)).map(Number);
  }

  #isInFolder(pid: string): boolean {
    try {
      return `${readlinkSync(`/proc/${pid}/cwd`)}/`.startsWith(`${this.#settings.directory}/`);
    } catch {
      // It has ended, or belongs to another user.
      return false;
    }
  }
}

/** Patroni's defaults, with synchronous replication. JSON is YAML as well. */
function configuration({ name, directory, port, restPort, endpoints, tools }: NodeSettings): object {
  const rest = `127.0.0.1:${restPort}`;
  const address = `127.0.0.1:${port}`;
  return {
    scope: "quorate-test",
    name,
    restapi: { listen: rest, connect_address: rest },
    etcd3: { hosts: endpoints },
    bootstrap: {
      dcs: {
        ttl: 30,
        loop_wait: 10,
        retry_timeout: 10,
        synchronous_mode: true,
        postgresql: { use_pg_rewind: true, parameters: { shared_buffers: "32MB", jit: "off" } },
      },
      initdb: [{ encoding: "UTF8" }, "data-checksums"],
    },
    postgresql: {
      listen: address,
      connect_address: address,
      data_dir: join(directory, "data"),
      bin_dir: join(tools, "usr", "lib", "postgresql", "15", "bin"),
      authentication: { superuser: { username: "postgres" }, replication: { username: "replicator" } },
      parameters: { unix_socket_directories: directory },
      pg_hba: ["local all all trust", "host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"],
    },
  };
}
