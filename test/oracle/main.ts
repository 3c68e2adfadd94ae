/**
 * Asks a real etcd and Quorate the same, seed by seed, and compares every answer, error and watch event. On a difference
 * it prints the shortest sequence that shows it.
 */

import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { etcdBinary, etcdVersion } from "../support/etcdctl.ts";
import { inParallel, runProgram, wholeNumber } from "../support/harness.ts";
import {
  type Difference,
  explain,
  type Finding,
  findDifference,
  isSame,
  lastStep,
  list,
  replay,
  shrink,
} from "./difference.ts";
import type { Operation } from "./operation.ts";
import { HASTY, PATIENT, type Setup, withPair } from "./pair.ts";
import type { Patience } from "./target.ts";
import { tokensOf } from "./tokens.ts";

const USAGE = `node scripts/test/oracle.mjs [OPTION]...

  --seeds N      sequences of requests (20)
  --from S       the first seed (random)
  --ops M        requests of each sequence (1000)
  --members 1|3  of Quorate (1); etcd has one
  --jobs J       seeds at a time (2)
  --users        requests come from several users, whose permissions change
  --gateway      a second Quorate gets every request as JSON
  --mixed        one of three members of Quorate is replaced by an etcd
  --json         prints the result as JSON

Exit code 1: they differ. 2: that could not be found out: wrong options, no etcd, a server that failed, or a signal.`;

const SHRINK_TRIES = 150;
/** The run ends when the servers of this many seeds did not start. */
const NOT_RUN = 3;

const ALIKE = 0;
const DIFFER = 1;
const UNKNOWN = 2;

async function main(signal: AbortSignal): Promise<number> {
  const { values } = parseArgs({
    options: {
      seeds: { type: "string", default: "20" },
      from: { type: "string" },
      ops: { type: "string", default: "1000" },
      members: { type: "string", default: "1" },
      jobs: { type: "string", default: "2" },
      users: { type: "boolean", default: false },
      gateway: { type: "boolean", default: false },
      mixed: { type: "boolean", default: false },
      json: { type: "boolean", default: false },
    },
  });
  if (etcdVersion === undefined) {
    process.stderr.write("there is no etcd to compare with: have one on PATH, or name it in ETCD_BIN\n");
    return UNKNOWN;
  }
  process.stderr.write(`compared with etcd ${etcdVersion}, ${etcdBinary}\n`);
  const number = (flag: "seeds" | "ops" | "members" | "jobs") => wholeNumber(flag, values[flag]);
  const [seeds, ops, members] = [number("seeds"), number("ops"), values.mixed ? 3 : number("members")];
  const first = values.from === undefined ? randomInt(2 ** 40) : wholeNumber("from", values.from);
  process.stderr.write(`${seeds} seeds from ${first}, ${ops} operations each, ${members} member(s)\n`);
  const counts: Record<string, number> = {};
  const setup = { members, hasGateway: values.gateway, isMixed: values.mixed, signal };
  let differing = 0;
  let unjudged = 0;
  let notRun = 0;
  let begun = 0;
  let ended = 0;
  // Most of the time goes into waiting for disks and for watches to catch up.
  await inParallel(number("jobs"), async () => {
    while (begun < seeds) {
      const seed = String(first + begun++);
      const tokens = values.users ? tokensOf(seed) : undefined;
      const found = await smallest(seed, ops, { ...setup, tokens }, counts).catch((error: unknown): Finding => {
        if (signal.aborted || ++notRun === NOT_RUN) {
          // The running seeds end as usual, and no other one begins.
          begun = seeds;
          throw error;
        }
        return { kind: "unjudged", operations: [], why: String(error) };
      });
      if (found.kind === "differs") {
        differing++;
        process.stderr.write(`\nseed ${seed} differs:\n${explain(found.difference)}\n\n`);
      } else if (found.kind === "unjudged") {
        unjudged++;
        process.stderr.write(`\nseed ${seed}: not judged:\n${list(found.operations)}\n      ${found.why}\n\n`);
      }
      process.stderr.write(`${++ended} of ${seeds} seeds, ${summary(differing, unjudged)}\n`);
    }
  });
  if (values.json) {
    const report = { etcd: etcdVersion, seeds, first, ops, members, counts, differing, unjudged };
    process.stdout.write(`${JSON.stringify(report)}\n`);
  } else {
    const rows = Object.entries(counts).sort(([a], [b]) => (a < b ? -1 : 1));
    for (const [name, times] of rows) process.stdout.write(`${name.padEnd(28)} ${times}\n`);
    process.stdout.write(`${seeds} seeds of ${ops} operations, ${summary(differing, unjudged)}\n`);
  }
  if (differing > 0) return DIFFER;
  return unjudged > 0 ? UNKNOWN : ALIKE;
}

function summary(differing: number, unjudged: number): string {
  return `${differing} differ${unjudged === 0 ? "" : `, ${unjudged} not judged`}`;
}

/** Returns a difference with the shortest sequence that shows it. */
async function smallest(seed: string, ops: number, setup: Setup, counts: Record<string, number>): Promise<Finding> {
  const found = await withPair(setup, (pair) => findDifference(pair, seed, ops, counts));
  if (found.kind !== "differs") return found;
  const { difference } = found;
  process.stderr.write(
    `seed ${seed} differs at operation ${difference.at + 1}:\n${lastStep(difference)}\nlooking for fewer ...\n`,
  );
  const replayed = async (operations: readonly Operation[], patience: Patience): Promise<Difference | undefined> => {
    const smaller = await withPair({ ...setup, patience }, (pair) => replay(pair, operations));
    return smaller.kind === "differs" ? smaller.difference : undefined;
  };
  const again: Parameters<typeof shrink>[1] = async (operations) => {
    try {
      return await replayed(operations, HASTY);
    } catch (error) {
      process.stderr.write(`seed ${seed}: no longer looking for fewer: ${error}\n`);
      throw error;
    }
  };
  const smaller = await shrink(difference, again, SHRINK_TRIES);
  // With short timeouts, a slow server may have looked like a difference.
  const isCertain = await replayed(smaller.operations, PATIENT).then(
    (confirmed) => confirmed !== undefined && isSame(confirmed, smaller),
    () => true,
  );
  if (isCertain) return { kind: "differs", difference: smaller };
  process.stderr.write(`seed ${seed}: the short sequence does not differ with longer timeouts; the whole one:\n`);
  return found;
}

await runProgram(USAGE, main);
