import { join } from "node:path";
import { parseArgs } from "node:util";

export const USAGE = `Usage: npm start -- [--members 1|3|5] [--data-dir DIR] [--base-port PORT] [--verbose]

Runs a Quorate cluster on this machine in the foreground. Ctrl-C stops it; its data stays and is found again.
  --members    how many members (3)
  --data-dir   where their data and logs are kept (./data)
  --base-port  client port of the first member (2379); the others follow 10000 apart where that fits (22379,
               32379, ...), else 10 apart; a member's peer port is its client port + 1
  --verbose    print the logs of the members, too`;

export interface MemberPlan {
  readonly name: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly dataDir: string;
  readonly logFile: string;
}

export interface ClusterPlan {
  readonly dataDir: string;
  readonly members: readonly MemberPlan[];
  readonly isVerbose: boolean;
}

export class UsageError extends Error {}

/** Throws UsageError. */
export function planCluster(argv: readonly string[]): ClusterPlan | "help" {
  const values = parseOptions(argv);
  if (values.help === true) return "help";
  const count = Number(values.members ?? "3");
  if (![1, 3, 5].includes(count)) throw new UsageError(`--members must be 1, 3 or 5, not ${values.members}`);
  const base = Number(values["base-port"] ?? "2379");
  if (!Number.isInteger(base) || base < 1 || base > 65_535 - 10 * count) {
    throw new UsageError(`--base-port must be a port number with room for the others, not ${values["base-port"]}`);
  }
  const dataDir = values["data-dir"] ?? "data";
  const members = Array.from({ length: count }, (_, i) => planMember(i, count, base, dataDir));
  return { dataDir, members, isVerbose: values.verbose === true };
}

function parseOptions(argv: readonly string[]) {
  try {
    return parseArgs({
      args: [...argv],
      options: {
        members: { type: "string" },
        "data-dir": { type: "string" },
        "base-port": { type: "string" },
        verbose: { type: "boolean" },
        help: { type: "boolean", short: "h" },
      },
    }).values;
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}

/** 2379, 22379, 32379 (as in etcd's own examples); five members go on with 42379 and 52379. */
function planMember(position: number, count: number, base: number, dataDir: string): MemberPlan {
  const wide = base + 10_000 * count + 1 <= 65_535;
  const step = wide ? (position === 0 ? 0 : 10_000 * (position + 1)) : 10 * position;
  const name = `quorate${position + 1}`;
  return {
    name,
    clientPort: base + step,
    peerPort: base + step + 1,
    dataDir: join(dataDir, name),
    logFile: join(dataDir, `${name}.log`),
  };
}

export function memberFlags(cluster: ClusterPlan, member: MemberPlan): string[] {
  const url = (port: number): string => `http://127.0.0.1:${port}`;
  return [
    `--name=${member.name}`,
    `--data-dir=${member.dataDir}`,
    `--listen-client-urls=${url(member.clientPort)}`,
    `--advertise-client-urls=${url(member.clientPort)}`,
    `--listen-peer-urls=${url(member.peerPort)}`,
    `--initial-advertise-peer-urls=${url(member.peerPort)}`,
    `--initial-cluster=${cluster.members.map(({ name, peerPort }) => `${name}=${url(peerPort)}`).join(",")}`,
    "--initial-cluster-token=quorate-local",
  ];
}
