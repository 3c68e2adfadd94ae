/** node scripts/test/replace.mjs [options]: see USAGE. */
import { spawnSync } from "node:child_process";
import { constants } from "node:os";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { quorate } from "../support/cluster.ts";
import { etcdBinary, etcdVersion } from "../support/etcdctl.ts";
import { type Change, type Outcome, playRounds } from "./rounds.ts";

const USAGE = `usage: node scripts/test/replace.mjs [options]
Replaces the members of a running etcd cluster by Quorate and back, one after
the other, on their own data directories, while clients use the cluster.
  --rounds N            of replacing all members there and back (3)
  --puts-per-second N   (1000)
  --down-seconds S      of the member that is down for longer, once a round (20)
  --users               authentication is enabled; clients have an ordinary user
  --tls                 all connections need certificates
  --quorate FILE        the program, such as release/quorate (bin/quorate)
The etcd is the one on the PATH, or ETCD_BIN.
Exit code 1: something was lost, came twice, ended early or differed.
Ctrl-C ends the run after the current change, with the results so far.
`;

/** The first signal ends the run, and a second one the process, with all members. */
function untilInterrupted(): AbortSignal {
  const interrupted = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    process.on(signal, () => {
      if (interrupted.signal.aborted) process.exit(128 + constants.signals[signal]);
      interrupted.abort();
    });
  }
  return interrupted.signal;
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      rounds: { type: "string", default: "3" },
      "puts-per-second": { type: "string", default: "1000" },
      "down-seconds": { type: "string", default: "20" },
      users: { type: "boolean", default: false },
      tls: { type: "boolean", default: false },
      quorate: { type: "string", default: quorate },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    process.stdout.write(USAGE);
    return 0;
  }
  if (etcdVersion === undefined) throw new Error("there is no etcd on the PATH, and ETCD_BIN is not set");
  if (spawnSync(resolve(values.quorate), ["--version"]).status !== 0) {
    throw new Error(`--quorate names no program that runs: ${values.quorate}`);
  }
  const outcome = await playRounds({
    etcd: etcdBinary,
    quorate: resolve(values.quorate),
    rounds: numberOf(values.rounds),
    putsPerSecond: numberOf(values["puts-per-second"]),
    downSeconds: numberOf(values["down-seconds"]),
    users: values.users,
    tls: values.tls,
    ended: untilInterrupted(),
    say: (line) => void process.stderr.write(`${line}\n`),
  });
  process.stdout.write(`${describe(outcome)}\n`);
  return outcome.problems.length === 0 ? 0 : 1;
}

function numberOf(text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 1) throw new Error(`not a whole number above 0: ${text}`);
  return value;
}

function describe({ changes, acknowledged, unknown, leases, hashes, problems }: Outcome): string {
  const kinds = [...new Set(changes.map(kindOf))];
  const gaps = kinds.map((kind) => {
    const times = changes.filter((change) => kindOf(change) === kind).map(({ gapMs }) => gapMs);
    times.sort((a, b) => a - b);
    const [median, longest] = [times[times.length >> 1], times.at(-1)].map((ms = 0) => `${Math.round(ms)} ms`);
    return `  ${kind.padEnd(30)}median ${median}, longest ${longest}, of ${times.length}`;
  });
  return [
    `${acknowledged} puts acknowledged, ${unknown} with an unknown outcome`,
    `${leases.renewals} renewals of leases, ${leases.expired} leases expired in time`,
    `${hashes} comparisons of all members' hashes`,
    "longest time without an acknowledged put, per change:",
    ...gaps,
    ...problems,
    problems.length === 0 ? "nothing was lost, repeated or different" : `${problems.length} problems`,
  ].join("\n");
}

function kindOf({ what, ending }: Change): string {
  return `${what}, ${ending}`;
}

process.exitCode = await main();
