/**
 * The process of one round. main.ts starts it as the leader of a new process group, in a private namespace if it can.
 * It ends with its standard input, and takes all its processes with it.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { startClients } from "./clients.ts";
import { ChaosCluster } from "./cluster.ts";
import { now, type Round, recordEvent } from "./events.ts";
import { RECOVERY_MS, runNemesis } from "./nemesis.ts";
import { loopbackPlaces, namespacePlaces, type Place } from "./network.ts";
import { retry } from "./operator.ts";
import { type Plan, planOf, type Settings } from "./plan.ts";
import { recordVotes } from "./votes.ts";

const settings: Settings = JSON.parse(process.argv[2] ?? "");
const { directory, seed } = settings;
const hasNamespaces = settings.features.includes("namespaces");

async function startCluster(plan: Plan) {
  const { program, released, replicas } = settings;
  const places = await (hasNamespaces ? namespacePlaces : loopbackPlaces)(plan.members + replicas + 1);
  const layout = {
    directory,
    program: (plan.startsReleased && released) || program,
    tls: { peers: plan.hasPeerTls, clients: false },
    replicas,
    flags: plan.flags,
    sharedAddresses: [],
  };
  const cluster = new ChaosCluster(layout, places.slice(0, -1));
  for (const member of cluster.members) member.release();
  return { cluster, spare: cluster.createMember(`m${places.length}`, places.at(-1) as Place, program) };
}

/** Returns the revision of each member, or undefined for one that does not serve in time. */
function revisionsOf({ members, operator }: ChaosCluster, ms: number): Promise<(number | undefined)[]> {
  return Promise.all(members.map((member) => retry(ms, () => operator.revisionAt(member))));
}

async function recordEnds(cluster: ChaosCluster): Promise<void> {
  const { members, operator } = cluster;
  const revisions = await revisionsOf(cluster, 10_000);
  const revision = Math.max(0, ...revisions.map((revision) => revision ?? 0));
  for (const [index, member] of members.entries()) {
    const ask = () => operator.call(member, "maintenance/hashkv", { revision });
    const answer = revisions[index] === undefined ? undefined : await retry(10_000, ask);
    const isBack = answer !== undefined;
    recordEvent(directory, { kind: "end", member: member.name, isBack, revision, hash: answer?.hash ?? 0, at: now() });
  }
}

async function runRound(): Promise<void> {
  const plan = planOf(settings);
  writeFileSync(join(directory, "plan.json"), JSON.stringify(plan, undefined, 2));
  const { cluster, spare } = await startCluster(plan);
  if ((await revisionsOf(cluster, RECOVERY_MS)).includes(undefined)) {
    throw new Error(`the cluster did not start: ${cluster.operator.lastError}`);
  }
  const endpoints = Object.fromEntries(cluster.members.map(({ name, clientUrl }) => [name, clientUrl]));
  const startedAt = now();
  const clients = await startClients({ directory, seed, endpoints, withUsers: plan.withUsers });
  cluster.operator.root = clients.root;
  await runNemesis({ settings, cluster, spare, clients }, plan);
  const calmAt = now();
  const save = (): void => {
    const network = hasNamespaces ? "namespaces" : "loopback";
    const members = Object.keys(endpoints);
    const { electionMs } = plan;
    const round: Round = { seed, members, network, startedAt, calmAt, endedAt: now(), electionMs, endpoints };
    writeFileSync(join(directory, "round.json"), JSON.stringify(round, undefined, 2));
  };
  save();
  await revisionsOf(cluster, RECOVERY_MS);
  await clients.finish();
  await recordEnds(cluster);
  await Promise.all(cluster.members.map((member) => member.hold("SIGKILL")));
  for (const { name, dataDir } of cluster.members) await recordVotes(directory, name, dataDir);
  save();
}

function end(): void {
  // In a namespace, the kernel ends the other processes. The first one cannot kill itself.
  if (hasNamespaces) process.exit();
  process.kill(-process.pid, "SIGKILL");
}

function fail(error: unknown): void {
  const text = `the round broke off: ${error instanceof Error ? error.stack : error}`;
  try {
    recordEvent(directory, { kind: "problem", text, at: now() });
  } finally {
    end();
  }
}

process.stdin.resume().on("end", end);
process.on("uncaughtException", fail);
runRound().then(end, fail);
