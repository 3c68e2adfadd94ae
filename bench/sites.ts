import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { exitCodeOf, runProgram, wholeNumber } from "../test/support/harness.ts";
import { machine } from "./machine.ts";
import { chosenParts } from "./peers/parts.ts";
import { leaderCost } from "./sites/leader-cost.ts";
import { moves } from "./sites/moves.ts";
import { roundTrips } from "./sites/round-trips.ts";

const USAGE = `usage: node --import tsx bench/sites.ts [--rounds N] [moves] [round-trips] [leader-cost]

Measures the figures of docs/sites.md, in about four minutes. Needs Linux and \`npm run build\`.
Exits with 1 if a client waits 2 s in a planned move, if a promotion takes 10 s, or if watchers on replicas cost the leader over 10 %.`;

/** Each part prints a table, and returns false if it exceeds a limit. The number is that of its rounds. */
const PARTS = { moves: [moves, 3], "round-trips": [roundTrips, 5], "leader-cost": [leaderCost, 5] } as const;

await runProgram(USAGE, async (interrupted) => {
  const { values, positionals } = parseArgs({ options: { rounds: { type: "string" } }, allowPositionals: true });
  const rounds = values.rounds === undefined ? undefined : wholeNumber("rounds", values.rounds);
  const names = chosenParts(positionals, Object.keys(PARTS) as (keyof typeof PARTS)[]);
  const { cpu, cores, node, load } = machine(tmpdir());
  console.log(`${cpu}, ${cores} cores, load ${load.toFixed(1)}, Node ${node}`);
  let code = 0;
  for (const name of names) {
    const [measure, usualRounds] = PARTS[name];
    console.log();
    if ((await measure(rounds ?? usualRounds, interrupted)) === false) code = 1;
  }
  return exitCodeOf(interrupted) ?? code;
});
