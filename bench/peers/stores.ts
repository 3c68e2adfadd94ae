/** Clusters of three members of each store. All ports are on the loopback address. */
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { unpack } from "../../scripts/install/tools.ts";
import { Cluster, freePlaces, MemberProcess, quorate, startCluster } from "../../test/support/cluster.ts";
import { UsageError } from "../../test/support/harness.ts";
import { freePorts } from "../../test/support/ports.ts";

export const VERSIONS = { etcd: "3.7.5", zookeeper: "3.9.6", nats: "2.15.3" };

export interface Store {
  readonly title: string;
  readonly protocol: keyof typeof VERSIONS;
  readonly isQuorate: boolean;
  /** Members of ZooKeeper and NATS do not serve yet when this resolves. The load waits for them. */
  start(): Promise<Cluster>;
}

export interface Running extends Store {
  readonly cluster: Cluster;
}

async function zooKeepers(jars: string, directory: string): Promise<MemberProcess[]> {
  const [places, electionPorts] = [await freePlaces(3), await freePorts(3)];
  const logging = join(directory, "logback.xml");
  // Without a configuration, ZooKeeper logs each request.
  await writeFile(
    logging,
    `<configuration>
      <appender name="out" class="ch.qos.logback.core.ConsoleAppender"><encoder><pattern>%msg%n</pattern></encoder></appender>
      <root level="WARN"><appender-ref ref="out"/></root>
    </configuration>`,
  );
  const members = places.map(async ({ name, client, peer }, place) => {
    const [data, config] = [join(directory, name), join(directory, `${name}.cfg`)];
    const settings = [
      "tickTime=2000",
      "initLimit=10",
      "syncLimit=5",
      "admin.enableServer=false",
      `dataDir=${data}`,
      "clientPortAddress=127.0.0.1",
      `clientPort=${client}`,
      ...places.map((other, i) => `server.${i + 1}=127.0.0.1:${other.peer}:${electionPorts[i]}`),
    ];
    await mkdir(data);
    await writeFile(join(data, "myid"), String(place + 1));
    await writeFile(config, settings.join("\n"));
    // The heap limit is that of ZooKeeper's start script, which would also open a port for JMX.
    const java = ["-Xmx1000m", `-Dlogback.configurationFile=${logging}`, "-cp", join(jars, "*")];
    const words = [...java, "org.apache.zookeeper.server.quorum.QuorumPeerMain", config];
    return new MemberProcess(name, data, client, peer, words, "java");
  });
  return Promise.all(members);
}

async function natsServers(programs: string, directory: string): Promise<MemberProcess[]> {
  const places = await freePlaces(3);
  const routes = places.map(({ peer }) => `nats://127.0.0.1:${peer}`);
  const members = places.map(async ({ name, client, peer }) => {
    const [data, config] = [join(directory, name), join(directory, `${name}.conf`)];
    const settings = {
      server_name: name,
      listen: `127.0.0.1:${client}`,
      jetstream: { store_dir: data, sync_interval: "always" },
      cluster: { name: "bench", listen: `127.0.0.1:${peer}`, routes },
    };
    await writeFile(config, JSON.stringify(settings, undefined, 2));
    return new MemberProcess(name, data, client, peer, ["--config", config], join(programs, "nats-server"));
  });
  return Promise.all(members);
}

function peerStore(title: string, protocol: Store["protocol"], create: typeof natsServers): Store {
  const installed = unpack(protocol, VERSIONS[protocol]);
  const start = async (): Promise<Cluster> => {
    const directory = await mkdtemp(join(tmpdir(), "quorate-bench-"));
    const members = await create(installed, directory);
    for (const member of members) member.start();
    return new Cluster(members, directory);
  };
  return { title: `${title} ${VERSIONS[protocol]}`, protocol, isQuorate: false, start };
}

/** Starts a cluster of etcd or Quorate. */
type Start = (binary: string, flags: readonly string[]) => Promise<Cluster>;

const startPlain: Start = (binary, flags) => startCluster(3, flags, binary);

function etcdStore(start: Start): Store {
  const binary = join(unpack("etcd", VERSIONS.etcd), "etcd");
  return { title: `etcd ${VERSIONS.etcd}`, protocol: "etcd", isQuorate: false, start: () => start(binary, []) };
}

function quorateStore(title: string, binary: string, start: Start, flags: readonly string[]): Store {
  return { title, protocol: "etcd", isQuorate: true, start: () => start(binary, flags) };
}

const STORES = {
  etcd: etcdStore,
  zookeeper: () => peerStore("ZooKeeper", "zookeeper", zooKeepers),
  nats: () => peerStore("NATS", "nats", natsServers),
  quorate: (start: Start, flags: readonly string[]) =>
    quorateStore(["Quorate", ...flags].join(" "), quorate, start, flags),
};

/** Installs the stores that are missing. `versus` lists other built checkouts of Quorate. Only this checkout gets `quorateFlags`. */
export function storesOf(
  names: readonly string[],
  versus: string | undefined,
  start = startPlain,
  quorateFlags: readonly string[] = [],
): Store[] {
  const unknown = names.find((name) => !Object.hasOwn(STORES, name));
  if (unknown !== undefined) throw new UsageError(`"${unknown}" is not one of ${Object.keys(STORES).join(", ")}`);
  const other = (versus?.split(",") ?? []).map((checkout) => {
    if (!existsSync(join(checkout, "dist"))) throw new UsageError(`${checkout} is no built checkout of Quorate`);
    return quorateStore(checkout, resolve(checkout, "bin", "quorate"), start, []);
  });
  return [
    ...other,
    ...Object.entries(STORES).flatMap(([name, provide]) =>
      names.includes(name) ? [provide(start, quorateFlags)] : [],
    ),
  ];
}

/** Each store has a new cluster until `work` has ended. */
export async function withClusters<T>(
  stores: readonly Store[],
  work: (all: readonly Running[]) => Promise<T>,
): Promise<T> {
  const all: Running[] = [];
  try {
    for (const store of stores) all.push({ ...store, cluster: await store.start() });
    return await work(all);
  } finally {
    await Promise.all(all.map(({ cluster }) => cluster.destroy()));
  }
}
