import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { Comparison, type Counts, Difference } from "./compare.ts";

const DECISIONS_PER_SEED = 500;

const USAGE = `usage: node --import tsx test/server/state/auth/main.ts [options]
Compares random decisions of the permission check with the rules in rules.ts.
  --decisions N   (100000)
  --seed S        the first seed (random)
  --counts        print how many decisions of each kind were compared
Exit code 1: a decision differs. Ctrl-C ends a run with the result so far.
`;

async function main(words: readonly string[], signal: AbortSignal): Promise<number> {
  const { values } = parseArgs({
    args: [...words],
    options: {
      decisions: { type: "string", default: "100000" },
      seed: { type: "string" },
      counts: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    process.stdout.write(USAGE);
    return 0;
  }
  const wanted = Number(values.decisions);
  if (!Number.isSafeInteger(wanted) || wanted < 1) throw new Error(`not a number of decisions: ${values.decisions}`);
  const first = values.seed === undefined ? randomInt(2 ** 40) : Number(values.seed);
  if (!Number.isSafeInteger(first)) throw new Error(`not a seed: ${values.seed}`);
  const counts: Counts = new Map();
  const start = performance.now();
  let decisions = 0;
  for (let seed = first; decisions < wanted && !signal.aborted; seed++) {
    decisions += await Comparison.run(String(seed), Math.min(DECISIONS_PER_SEED, wanted - decisions), counts);
    // Lets signals in.
    await new Promise((resolve) => setImmediate(resolve));
  }
  if (values.counts) {
    for (const [name, count] of [...counts].sort()) process.stdout.write(`${name.padEnd(60)} ${count}\n`);
  }
  const seconds = ((performance.now() - start) / 1_000).toFixed(1);
  process.stdout.write(`${decisions} decisions from seed ${first} in ${seconds} s, no difference\n`);
  return 0;
}

const interrupted = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => interrupted.abort());
main(process.argv.slice(2), interrupted.signal).then(
  (code) => {
    process.exitCode = code;
  },
  (error: unknown) => {
    if (error instanceof Difference) process.stdout.write(`${error.message}\n`);
    else process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n\n${USAGE}`);
    process.exitCode = error instanceof Difference ? 1 : 2;
  },
);
