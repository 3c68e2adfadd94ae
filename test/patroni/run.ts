import { execFileSync } from "node:child_process";
import { chownSync, rmSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { type Cluster, root, startCluster } from "../support/cluster.ts";
import { freePorts } from "../support/ports.ts";
import { until } from "../support/until.ts";
import { accountFor, DatabaseNode, type NodeSettings } from "./database-node.ts";
import { Observer, overlaps } from "./observer.ts";
import { Writer } from "./writer.ts";

const NODES = 2;
/** Patroni notices a dead primary after 30 s. A busy machine needs much longer for everything else. */
const PATIENCE_MS = 300_000;
/** Seconds of undisturbed writes between two faults. */
const CALM_SECONDS = 5;
/** No round of faults starts later than this before the end. */
const ROUND_MS = 75_000;
const POLL_MS = 100;
const SHOWN_ROWS = 10;

export interface Plan {
  readonly minutes: number;
  readonly commitsPerSecond: number;
}

export interface Report {
  readonly title: string;
  readonly rows: readonly (readonly [label: string, value: string])[];
  /** Violated guarantees. */
  readonly problems: readonly string[];
}

/** Says how far a run is. */
type Say = (line: string) => void;

const count = (value: number): string => Math.round(value).toLocaleString("en-US");
const ms = (value: number): string => `${count(value)} ms`;

interface Scene {
  readonly cluster: Cluster;
  readonly nodes: readonly DatabaseNode[];
  readonly writer: Writer;
  readonly observer: Observer;
}

interface Faults {
  leaders: number;
  primaries: number;
}

/** Keeps the logs if a promise was broken, or if the run broke off. */
export async function runPatroni(plan: Plan, say: Say): Promise<Report> {
  say("preparing PostgreSQL and Patroni (scripts/install/install-patroni.sh)");
  const tools = execFileSync(join(root, "scripts", "install", "install-patroni.sh"), {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  }).trim();
  const account = accountFor(tools);
  const directory = await mkdtemp(join(tmpdir(), "quorate-patroni-"));
  const cluster = await startCluster(3);
  const nodes = await createNodes(directory, cluster, { tools, account });
  const killNodes = (): void => {
    for (const node of nodes) node.kill();
  };
  const abandon = (): void => {
    killNodes();
    for (const each of [directory, cluster.directory]) rmSync(each, { recursive: true, force: true });
  };
  process.on("exit", abandon);
  let isKept = true;
  try {
    const scene = { cluster, nodes, writer: new Writer(nodes, plan.commitsPerSecond), observer: new Observer() };
    const report = await measure(plan, scene, say);
    isKept = report.problems.length > 0;
    return report;
  } finally {
    killNodes();
    process.off("exit", abandon);
    if (isKept) {
      for (const member of cluster.members) writeFileSync(join(directory, `${member.name}.log`), member.log);
      process.stderr.write(`\nthe logs are in ${directory}\n`);
    }
    await cluster.destroy();
    if (!isKept) await rm(directory, { recursive: true, force: true });
  }
}

async function createNodes(
  directory: string,
  { endpoints }: Cluster,
  programs: Pick<NodeSettings, "tools" | "account">,
): Promise<DatabaseNode[]> {
  const { uid, gid } = programs.account;
  if (uid !== undefined && gid !== undefined) chownSync(directory, uid, gid);
  const ports = await freePorts(2 * NODES);
  return Array.from({ length: NODES }, (_, i) => {
    const name = `pg${i + 1}`;
    return new DatabaseNode({
      name,
      directory: join(directory, name),
      port: ports[2 * i] as number,
      restPort: ports[2 * i + 1] as number,
      endpoints,
      ...programs,
    });
  });
}

async function measure(plan: Plan, scene: Scene, say: Say): Promise<Report> {
  const { nodes, writer, observer } = scene;
  await startDatabases(nodes, say);
  const observing = observer.run(nodes);
  const writing = writer.run();
  const faults: Faults = { leaders: 0, primaries: 0 };
  const startedAt = performance.now();
  const endAt = startedAt + plan.minutes * 60_000;
  try {
    do {
      await killInTurn(plan, scene, faults, say);
    } while (performance.now() + ROUND_MS < endAt);
    say("writing until the end");
    await delay(Math.max(0, endAt - performance.now()));
  } finally {
    writer.stop();
    observer.stop();
    await Promise.all([writing, observing]);
  }
  const minutes = (performance.now() - startedAt) / 60_000;
  say("comparing the rows");
  const problems = [...overlapProblems(observer), ...(await rowProblems(nodes, writer))];
  return describeRun(minutes, scene, faults, problems);
}

async function startDatabases(nodes: readonly DatabaseNode[], say: Say): Promise<void> {
  const [first, ...others] = nodes as [DatabaseNode, ...DatabaseNode[]];
  say("starting the first database");
  first.start();
  await primaryOf(nodes);
  say("starting the second database");
  for (const node of others) node.start();
  await replicating(nodes);
  const client = await first.connect();
  await client.query("CREATE TABLE numbered (id integer PRIMARY KEY)");
  await client.end();
}

/** Kills the leader of Quorate, then the primary while that member is still down. Both return. */
async function killInTurn(plan: Plan, { cluster, nodes, writer }: Scene, faults: Faults, say: Say): Promise<void> {
  const calm = async (): Promise<void> => {
    const enough = writer.acknowledged.size + CALM_SECONDS * plan.commitsPerSecond;
    await until("the writer continues", () => writer.acknowledged.size >= enough, PATIENCE_MS);
  };
  const commits = (): string => `${count(writer.acknowledged.size)} commits`;
  await calm();
  const leader = await cluster.leader();
  say(`${commits()}; killing ${leader.name}, the leader of Quorate`);
  await leader.kill();
  faults.leaders++;
  await calm();
  const primary = await primaryOf(nodes);
  say(`${commits()}; killing ${primary.name}, the primary`);
  primary.kill();
  faults.primaries++;
  await calm();
  say(`${commits()}; starting ${leader.name} and ${primary.name} again`);
  leader.start();
  primary.start();
  await cluster.ready();
  await replicating(nodes);
}

/** Resolves when one node leads and Patroni counts on the other as its synchronous standby. */
async function replicating(nodes: readonly DatabaseNode[]): Promise<void> {
  const isComplete = async (): Promise<boolean> => {
    const seen = await Promise.all(nodes.map((node) => node.roles()));
    return seen.every((roles) => [...(roles?.values() ?? [])].sort().join() === "leader,sync_standby");
  };
  await until("the databases replicate synchronously", isComplete, PATIENCE_MS);
}

/** Waits for a node that leads. */
async function primaryOf(nodes: readonly DatabaseNode[]): Promise<DatabaseNode> {
  const deadline = performance.now() + PATIENCE_MS;
  while (performance.now() < deadline) {
    const seen = await Promise.all(nodes.map((node) => node.roles()));
    const primary = nodes.find((node, position) => seen[position]?.get(node.name) === "leader");
    if (primary !== undefined) return primary;
    await delay(POLL_MS);
  }
  throw new Error(`no database leads after ${PATIENCE_MS / 1_000} s`);
}

function overlapProblems({ reigns }: Observer): string[] {
  return overlaps(reigns).map(([one, other]) => {
    const together = Math.min(one.until, other.until) - Math.max(one.from, other.from);
    return `${one.node} and ${other.node} both accepted writes for ${ms(together)}`;
  });
}

/** Compares the rows of both nodes with those of the writer. */
async function rowProblems(nodes: readonly DatabaseNode[], writer: Writer): Promise<string[]> {
  await replicating(nodes);
  const { size } = await rowsOf(await primaryOf(nodes));
  const problems: string[] = [];
  for (const node of nodes) {
    await until(`${node.name} has as many rows as the primary`, async () => (await rowsOf(node)).size >= size);
    const rows = await rowsOf(node);
    const [lost, foreign] = [writer.lostFrom(rows), writer.foreignIn(rows)];
    if (lost.length > 0) problems.push(`${node.name} lost ${count(lost.length)} acknowledged commits: ${list(lost)}`);
    if (foreign.length > 0) problems.push(`${node.name} has rows that were never sent: ${list(foreign)}`);
  }
  return problems;
}

async function rowsOf(node: DatabaseNode): Promise<ReadonlySet<number>> {
  const client = await node.connect();
  const { rows } = await client.query<{ id: number }>("SELECT id FROM numbered");
  await client.end();
  return new Set(rows.map(({ id }) => id));
}

function list(rows: readonly number[]): string {
  return `${rows.slice(0, SHOWN_ROWS).join(", ")}${rows.length > SHOWN_ROWS ? ", ..." : ""}`;
}

function describeRun(minutes: number, { writer, observer }: Scene, faults: Faults, problems: string[]): Report {
  const reigns = [...observer.reigns].sort((a, b) => a.from - b.from);
  const failovers = reigns.filter(({ node }, position) => position > 0 && node !== reigns[position - 1]?.node).length;
  return {
    title: `Patroni with PostgreSQL, ${minutes.toFixed(1)} minutes`,
    rows: [
      ["acknowledged commits", count(writer.acknowledged.size)],
      ["failed inserts", count(writer.failed.size)],
      ["killed leaders of Quorate", count(faults.leaders)],
      ["killed primaries", count(faults.primaries)],
      ["failovers", count(failovers)],
      ["longest time without a commit", ms(writer.longestGapMs)],
      ["answers about who is primary", count(observer.answers)],
    ],
    problems,
  };
}
