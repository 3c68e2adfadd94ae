import { existsSync } from "node:fs";
import { createConnection } from "node:net";
import { styleText } from "node:util";
import { clusterMembers, firstOptions, writeClusterFile } from "./cluster-file.ts";
import { portsTakenMessage, type Style } from "./cluster-messages.ts";
import { type ClusterPlan, planCluster, USAGE, UsageError } from "./cluster-plan.ts";
import { ClusterSupervisor } from "./cluster-supervisor.ts";

/** If `npm start` was killed, its members notice that and end by themselves. */
const OLD_MEMBERS_LIMIT_MS = 30_000;

/** Runs until every member has ended. Resolves to the exit code. */
export async function runCluster(argv: readonly string[]): Promise<number> {
  let cluster: ClusterPlan | "help";
  try {
    cluster = planCluster(argv);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`${error.message}\n\n${USAGE}\n`);
    return 2;
  }
  if (cluster === "help") {
    process.stdout.write(`${USAGE}\n`);
    return 0;
  }
  const obstacle = await obstacleTo(cluster);
  if (obstacle !== undefined) {
    process.stderr.write(`${obstacle}\n`);
    return 1;
  }
  return await new ClusterSupervisor(cluster, terminalStyle()).run();
}

/** Says why the cluster cannot start. */
async function obstacleTo(cluster: ClusterPlan): Promise<string | undefined> {
  const ports = cluster.members.flatMap(({ clientPort, peerPort }) => [clientPort, peerPort]);
  const inUse = await Promise.all(ports.map(isInUse));
  const used = ports.filter((_, i) => inUse[i]);
  if (used.length > 0) return portsTakenMessage(cluster, used);
  const living = await oldMembers(cluster.dataDir);
  if (living !== "") {
    return `a cluster runs on ${cluster.dataDir} already: ${living}. Stop it, or choose another --data-dir.`;
  }
  try {
    const options = `--members ${cluster.members.length} --base-port ${cluster.members[0]?.clientPort}`;
    const hasData = cluster.members.some(({ dataDir }) => existsSync(dataDir));
    const first = firstOptions(cluster.dataDir, options, hasData) ?? options;
    if (first !== options) {
      return `the data in ${cluster.dataDir} is that of a cluster with ${first}: use these options, or another --data-dir.`;
    }
    writeClusterFile(cluster.dataDir, []);
    return undefined;
  } catch (error) {
    return `--data-dir ${cluster.dataDir} cannot be used: ${error instanceof Error ? error.message : String(error)}`;
  }
}

/** Names the members of another cluster on this data, after giving them time to end. */
async function oldMembers(dataDir: string): Promise<string> {
  const deadline = Date.now() + OLD_MEMBERS_LIMIT_MS;
  const living = () => clusterMembers(dataDir).filter(({ runs }) => runs);
  if (living().length > 0) process.stderr.write(`${dataDir} is in use: waiting for its members to end\n`);
  while (living().length > 0 && Date.now() < deadline) await new Promise((resolve) => setTimeout(resolve, 200));
  return living()
    .map(({ name, pid }) => `${name} (pid ${pid})`)
    .join(", ");
}

function isInUse(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createConnection({ host: "127.0.0.1", port });
    socket.on("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.on("error", () => resolve(false));
  });
}

/** Colours appear only on a terminal that has them, and not if NO_COLOR is set. */
function terminalStyle(): Style {
  const { stdout } = process;
  const hasColors = stdout.isTTY && stdout.hasColors();
  const painted = (format: "bold" | "red") => (text: string) => (hasColors ? styleText(format, text) : text);
  return { bold: painted("bold"), alert: painted("red") };
}
