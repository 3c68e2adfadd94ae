/** Starts the members and the users of a run, and brings them to the state in which the fault strikes. */
import { mkdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../support/until.ts";
import { ChaosCluster } from "../cluster.ts";
import { now } from "../events.ts";
import { namespacePlaces, output, type Place } from "../network.ts";
import type { SupervisedMember } from "../supervised-member.ts";
import { BALANCER_HOST, type Balancer, Service } from "./balancer.ts";
import { type ClientKind, KINDS, ROUTES, type Route } from "./clients/client.ts";
import { ClientProcess } from "./clients/client-process.ts";
import { countConnections } from "./connections.ts";
import { OWN_CPU_SHARE } from "./cpu-shares.ts";
import { FAULTS } from "./faults.ts";
import { Gateway } from "./gateway.ts";
import { goodCallsOf } from "./harms.ts";
import { Nginx } from "./nginx.ts";
import { becomes, insist, PATIENCE_MS } from "./patience.ts";
import { addPeerLinks } from "./peer-links.ts";
import { awaitReady, currentLeader, gatewayOf, headerAt } from "./probes.ts";
import { RunLog } from "./run-log.ts";
import type { RunSettings } from "./runs.ts";
import { homeRoleOf, type Situation, victimRolesOf } from "./situation.ts";
import { CALL_MS, User } from "./user.ts";
import { Witness } from "./witness.ts";

/** The checkers need this many calls to prove anything, even if no call succeeds later. */
const CALLS_BEFORE = { ofEach: 4, ofAll: 130 };
/** A member that keeps exiting must not take the CPU from the others. */
const RESTART_MS = 2_000;

/** The members have TLS and default settings, and only flags that etcd has too. */
async function startMembers(settings: RunSettings, places: readonly Place[]): Promise<ChaosCluster> {
  const { directory, helpers, program, situation } = settings;
  const { needs } = FAULTS[situation.fault];
  const wrapper = needs === "intercepted syncs" ? [helpers.slowdisk, directory] : [];
  const layout = {
    directory,
    program: { command: [...OWN_CPU_SHARE, ...wrapper, program], isTestBuild: false, canHeal: false },
    tls: { peers: true, clients: true },
    replicas: 0,
    flags: [],
    sharedAddresses: [BALANCER_HOST],
  };
  const cluster = new ChaosCluster(layout, places);
  if (needs === "peer links") await addPeerLinks(cluster.members);
  for (const member of cluster.members) {
    mkdirSync(member.dataDir, { mode: 0o700 });
    if (needs === "small disks")
      await output("mount", "-t", "tmpfs", "-o", "size=256m,mode=700", "disk", member.dataDir);
    member.restartMs = RESTART_MS;
    member.release();
  }
  for (const member of cluster.members) {
    await awaitReady(cluster, member);
    // A new cluster first reports the version 3.0. If Patroni sees that, it keeps using paths that no longer exist.
    const hasVersion = async () => /"etcdcluster":"3\.[1-9]/.test(await gatewayOf(cluster, member).page("/version"));
    if (!(await becomes(hasVersion, PATIENCE_MS))) throw new Error(`${member.name} reports no version of the cluster`);
  }
  return cluster;
}

/** The newcomer stands for programs that start during the fault. Each of its reads opens a connection to the balancer. */
function startNewcomer(cluster: ChaosCluster, url: string): User {
  const newcomer = new User("newcomer/balancer", "the balancer", false);
  const call = async () => {
    const gateway = new Gateway(url, cluster.trust);
    const { header } = await gateway.call("kv/range", { key: btoa(newcomer.key) });
    return { revision: Number(header.revision) };
  };
  newcomer.start({ lease: "", call }, 0);
  return newcomer;
}

/** etcd3gw takes each HTTP chunk for one message. nginx splits and joins chunks, which ends a watch by chance on either store. */
function routesOf(kind: ClientKind, { balancer }: Situation): readonly Route[] {
  return kind === "etcd3gw" && balancer === "nginx" ? ["one"] : ROUTES[kind];
}

/** `roles` has the leader first. */
async function openUsers(
  { situation }: RunSettings,
  cluster: ChaosCluster,
  roles: readonly SupervisedMember[],
  balancer: Balancer,
  processes: ReadonlyMap<ClientKind, ClientProcess>,
) {
  const headers = await Promise.all(roles.map((member) => headerAt(cluster, member)));
  const opening = [...processes].flatMap(([kind, clients]) =>
    routesOf(kind, situation).map(async (route) => {
      const name = `${kind}/${route}`;
      const role = homeRoleOf(situation, name);
      const home = roles[role] as SupervisedMember;
      const user = new User(name, home.name, KINDS[kind].hasHistory);
      const address = route === "balancer" ? await balancer.open(home) : home.clientUrl;
      const settings = {
        endpoints: route === "all" ? roles.map(({ clientUrl }) => clientUrl) : [address],
        home: route === "all" ? role : 0,
        homeId: headers[role]?.member_id ?? "",
        authorityFile: cluster.authorityFile,
        key: user.key,
        quietKey: user.quietKey,
        ttlSeconds: situation.ttl,
        timeoutMs: situation.timeout * 1_000,
      };
      return { user, client: await clients.open(settings, user) };
    }),
  );
  return await Promise.all(opening);
}

/** The compaction is above the last event of each quiet watch, and below the last event of each busy watch. */
async function warmUp(witness: Witness, users: readonly User[]): Promise<void> {
  const watchers = users.filter(({ hasHistory }) => hasHistory);
  const untilAll = (what: string, some: readonly User[], test: (user: User) => boolean): Promise<void> => {
    const late = (): string[] => some.filter((user) => !test(user)).map(({ name }) => name);
    return until(
      () => `${what}: ${late().join(", ")}`,
      () => late().length === 0,
      PATIENCE_MS / 2,
    );
  };
  await witness.writeQuietKeys("first");
  await untilAll("the first event of the quiet watch", watchers, ({ quietValue }) => quietValue === "first");
  witness.start();
  await untilAll("the first event of the busy watch", watchers, ({ changes }) => changes.length > 0);
  const compacted = await witness.compact();
  const isPast = ({ changes }: User): boolean => (changes.at(-1)?.kv.modRevision ?? 0) > compacted;
  await untilAll("an event after the compaction", watchers, isPast);
  await untilAll("successful calls", users, ({ calls }) => goodCallsOf(calls, 0).length >= CALLS_BEFORE.ofEach);
  await until("enough calls", () => watchers.flatMap(({ calls }) => calls).length >= CALLS_BEFORE.ofAll);
}

export async function setUp(settings: RunSettings) {
  const { situation, kinds, helpers } = settings;
  const log = new RunLog(settings.directory);
  const startedAt = now();
  const places = await namespacePlaces(situation.members + kinds.length);
  const clientPlaces = places.splice(situation.members);
  await output("ip", "address", "add", `${BALANCER_HOST}/32`, "dev", "lo");
  // The clients have one share of the CPU together with this process. Python's etcd3 takes all it can get while its member is down.
  const processes = new Map(
    kinds.map((kind, index) => [kind, new ClientProcess(helpers.clients, kind, (clientPlaces[index] as Place).enter)]),
  );
  const cluster = await startMembers(settings, places);
  const leader = await insist(() => currentLeader(cluster));
  const roles = [leader, ...cluster.others(leader)];
  const victims = roles.filter((_, role) => victimRolesOf(situation).includes(role));
  const others = roles.filter((member) => !victims.includes(member));
  const witnessMember = (others.at(-1) ?? roles.at(-1)) as SupervisedMember;
  const balancer = situation.balancer === "nginx" ? new Nginx(cluster, roles) : new Service(cluster, roles, log);
  log.note(`the members are ready after ${Math.round(now() - startedAt)} ms`);

  const opened = await openUsers(settings, cluster, roles, balancer, processes);
  log.note(`the clients are open. Their homes: ${opened.map(({ user }) => `${user.name} ${user.home}`).join(", ")}`);
  for (const [index, { user, client }] of opened.entries()) {
    user.start(client, index);
    await sleep(CALL_MS / opened.length);
  }
  const users = [...opened.map(({ user }) => user), startNewcomer(cluster, await balancer.open(leader))];
  const watchers = users.filter(({ hasHistory }) => hasHistory);
  const witness = new Witness(cluster, witnessMember, watchers, log);
  await warmUp(witness, users);

  balancer.balance();
  const connections = await countConnections(clientPlaces.map(({ host }) => host));
  if ((await currentLeader(cluster)) !== leader) throw new Error("the leader has changed before the fault");
  for (const { name, losses } of users) {
    for (const [what, { reason }] of losses)
      throw new Error(`${name} has lost its ${what} before the fault: ${reason}`);
  }
  log.note(`the leader is ${leader.name}, and the victims are ${victims.map(({ name }) => name).join(", ")}`);
  return {
    cluster,
    log,
    users,
    watchers,
    witness,
    connections,
    scene: { cluster, log, victims, others, witness: witnessMember },
  };
}

export type Stage = Awaited<ReturnType<typeof setUp>>;
