/** The measured servers: members of Quorate or etcd, started like by an operator, or servers that already run. */
import { mkdir, mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { engineFlags } from "../scripts/cluster/engine-flags.ts";
import { ApiClient } from "../test/support/client.ts";
import { Cluster, MemberProcess, memberAt, quorate } from "../test/support/cluster.ts";
import { etcdBinary } from "../test/support/etcdctl.ts";
import { freePorts } from "../test/support/ports.ts";

export type Maker = "quorate" | "etcd" | "other";

export interface Server {
  readonly endpoint: string;
  /** Undefined if the process was not started here. */
  readonly pid: number | undefined;
}

export interface Servers {
  readonly maker: Maker;
  readonly members: readonly Server[];
  /** The leader according to the members. */
  leader(): Promise<Server>;
  /** Where authentication is on, questions such as the leader's need a user. Returns the user's token. */
  login(name: string, password: string): Promise<string>;
  end(): Promise<void>;
}

export interface StartOptions {
  readonly members: number;
  readonly flags: readonly string[];
  /** Each member writes an audit log beside its data. */
  readonly isAudited?: boolean;
  /** The members share an archive beside their data. */
  readonly isArchived?: boolean;
  /** The parent of the data directories. */
  readonly dataDirectory: string;
  /** Members write a CPU profile to this directory when they end. */
  readonly cpuProfile: string | undefined;
}

const LEADER_TIMEOUT_MS = 30_000;
const LOOK_MS = 50;
const END_TIMEOUT_MS = 30_000;

export async function startServers(
  maker: "quorate" | "etcd",
  options: StartOptions,
  binary = maker === "quorate" ? quorate : etcdBinary,
): Promise<Servers> {
  const cluster = await clusterOf(binary, options, maker === "quorate" ? options.cpuProfile : undefined);
  try {
    for (const member of cluster.members) member.start();
    await cluster.ready();
    await cluster.leader(LEADER_TIMEOUT_MS);
  } catch (error) {
    await cluster.destroy();
    throw error;
  }
  const members = cluster.members.map(({ endpoint, pid }) => ({ endpoint, pid }));
  const known = query(members);
  return {
    maker,
    members,
    leader: known.leader,
    login: known.login,
    async end() {
      known.close();
      // A process writes its profile only if it ends gracefully.
      if (options.cpuProfile !== undefined) {
        const ended = Promise.all(cluster.members.map((member) => member.kill("SIGTERM")));
        await Promise.race([ended, pause(END_TIMEOUT_MS, undefined, { ref: false })]);
      }
      await cluster.destroy();
    },
  };
}

async function clusterOf(binary: string, options: StartOptions, cpuProfile: string | undefined): Promise<Cluster> {
  const directory = await mkdtemp(join(options.dataDirectory, "quorate-bench-"));
  const ports = await freePorts(2 * options.members);
  const places = Array.from({ length: options.members }, (_, i) => ({
    name: `m${i + 1}`,
    client: ports[2 * i] as number,
    peer: ports[2 * i + 1] as number,
  }));
  const initial = places.map(({ name, peer }) => `${name}=http://127.0.0.1:${peer}`).join(",");
  if (options.isArchived) await mkdir(join(directory, "archive"));
  const members = places.map((place) => {
    const audit = options.isAudited ? [`--audit-log=${join(directory, `${place.name}.audit`)}`] : [];
    // With a longer interval, the uploads of one turn would slow down the next.
    const archive = options.isArchived ? [`--archive=file://${directory}/archive`, "--archive-interval=1s"] : [];
    return memberAt(directory, place, initial, [...options.flags, ...audit, ...archive], binary);
  });
  if (cpuProfile !== undefined)
    return new Cluster(
      members.map((member) => profiled(member, binary, cpuProfile)),
      directory,
    );
  return new Cluster(members, directory);
}

/** The same member, with a Node that writes a CPU profile at its end. NODE_OPTIONS does not allow that option. */
function profiled(
  { name, dataDir, clientPort, peerPort, flags }: MemberProcess,
  binary: string,
  directory: string,
): MemberProcess {
  const words = [...engineFlags(binary), "--cpu-prof", `--cpu-prof-dir=${directory}`, binary, ...flags];
  return new MemberProcess(name, dataDir, clientPort, peerPort, words, process.execPath);
}

/** Servers that already run. Nothing is known about their processes. */
export function otherServers(urls: readonly string[]): Servers {
  const members = urls.map((url) => ({ endpoint: endpointOf(url), pid: undefined }));
  const known = query(members);
  return {
    maker: "other",
    members,
    leader: known.leader,
    login: known.login,
    async end() {
      known.close();
    },
  };
}

export function endpointOf(url: string): string {
  const parsed = new URL(url.includes("://") ? url : `http://${url}`);
  if (parsed.protocol !== "http:" || parsed.port === "") throw new Error(`not http://HOST:PORT: ${url}`);
  return parsed.host;
}

interface Known {
  leader(): Promise<Server>;
  login(name: string, password: string): Promise<string>;
  close(): void;
}

function query(members: readonly Server[]): Known {
  const clients = members.map(({ endpoint }) => new ApiClient(endpoint));
  const statuses = () => Promise.all(clients.map((client) => client.status()));
  return {
    async leader() {
      const deadline = Date.now() + LEADER_TIMEOUT_MS;
      for (;;) {
        const answers = await statuses();
        const at = answers.findIndex(({ header, leader }) => leader !== 0n && header?.memberId === leader);
        const found = members[at];
        if (found !== undefined && answers.every(({ leader }) => leader === answers[at]?.leader)) return found;
        if (Date.now() > deadline) throw new Error("none of the servers is the leader of all");
        await pause(LOOK_MS);
      }
    },
    async login(name, password) {
      const tokens = await Promise.all(clients.map((client) => client.login(name, password)));
      return tokens[0] as string;
    },
    close: () => {
      for (const client of clients) client.close();
    },
  };
}
