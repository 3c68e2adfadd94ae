import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { provide } from "../scripts/install/tools.ts";
import { COLUMNS, missesOf, seconds } from "../test/chaos/lasting/cells.ts";
import { LASTING_FAULTS } from "../test/chaos/lasting/faults.ts";
import { buildHelpers, ROWS, type Row, type RowResult, runRow } from "../test/chaos/lasting/rows.ts";
import { output } from "../test/chaos/network.ts";
import { root } from "../test/chaos/programs.ts";
import { exitCodeOf, inParallel, runProgram, UsageError, wholeNumber, withFolder } from "../test/support/harness.ts";
import { isServed, type Measured, SYSTEMS, type System } from "./lasting-faults/measured.ts";
import { save } from "./lasting-faults/save.ts";
import { tableOf } from "./lasting-faults/table.ts";
import { machine } from "./machine.ts";
import { chosenParts } from "./peers/parts.ts";

const USAGE = `usage: node --import tsx bench/lasting-faults.ts [FLAG...] [FAULT | ROLE | FAULT.ROLE]...

Measures whether clients are served while one of three members has a fault. test/chaos/README.md has the method.
Needs a build, Go and Linux 5.19. Exits with 1 if a client of Quorate is not served, or a row is invalid.
The roles are leader and follower. The faults are: ${Object.keys(LASTING_FAULTS).join(", ")}.

  --systems LIST   quorate, etcd or both (default: quorate)
  --jobs N         rows at a time (default: two for each core)
  --program FILE   run this instead of bin/quorate
  --keep           keep the logs of all rows in chaos-runs/, not only of those with a miss
  --save           replace the measured rows in bench/lasting-faults.jsonl, draw its picture, and print all its rows`;

/** The start of a row needs more CPU time than the rest, so the first rows do not start together. */
const STAGGER_MS = 7_000;

function chosenRows(words: readonly string[]): readonly Row[] {
  const namesOf = ({ name, fault, role }: Row): string[] => [name, fault, role];
  const unknown = words.find((word) => !ROWS.flatMap(namesOf).includes(word));
  if (unknown !== undefined) throw new UsageError(`there is no row "${unknown}"`);
  return words.length === 0 ? ROWS : ROWS.filter((row) => namesOf(row).some((name) => words.includes(name)));
}

async function originOf(system: System, program: string): Promise<string> {
  const { commit, node, cpu, cores } = machine(root);
  const name =
    system === "etcd"
      ? `etcd ${/Version: (\S+)/.exec(await output(program, "--version"))?.[1]}`
      : `Quorate ${commit ?? "unknown"}`;
  return `${name}, measured with Node ${node} on ${cores} cores (${cpu})`;
}

function report(title: string, { cells, problems, elections }: RowResult): void {
  const failures = cells.flatMap(({ lastFailureMs }) => lastFailureMs ?? []);
  const last = failures.length > 0 ? `last failure at ${seconds(Math.max(...failures))}` : "no failure";
  console.error(
    `${title}: ${cells.filter(isServed).length} of ${COLUMNS.length} served, ${last}, elections: ${elections}`,
  );
  for (const problem of problems) console.error(`  INVALID: ${problem}`);
  for (const [index, cell] of cells.entries()) {
    if (!isServed(cell)) console.error(`  ${COLUMNS[index]?.name}: ${missesOf(cell).join("; ")}`);
  }
}

const hasPassed = ({ system, cells, problems }: Measured): boolean =>
  problems.length === 0 && (system === "etcd" || cells.every(isServed));

await runProgram(USAGE, async (interrupted) => {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      systems: { type: "string", default: "quorate" },
      jobs: { type: "string", default: `${2 * availableParallelism()}` },
      program: { type: "string" },
      keep: { type: "boolean" },
      save: { type: "boolean" },
    },
  });
  const rows = chosenRows(positionals);
  const systems = [...chosenParts(values.systems.split(","), SYSTEMS)];
  const jobs = wholeNumber("jobs", values.jobs);
  if (values.save && values.program) throw new UsageError("--save records this commit, so it excludes --program");
  provide(["ip", "nft", "namespaces", ...(systems.includes("etcd") ? ["newest etcd" as const] : [])]);
  const programs = {
    quorate: resolve(values.program ?? join(root, "bin/quorate")),
    etcd: process.env["NEWEST_ETCD_BIN"] ?? "",
  };
  mkdirSync(join(root, "chaos-runs"), { recursive: true });
  const runs = mkdtempSync(join(root, "chaos-runs", "lasting-"));
  const measured: Measured[] = [];
  await withFolder(async (folder) => {
    const helpers = await buildHelpers(folder);
    for (const system of systems) {
      const program = programs[system];
      const origin = await originOf(system, program);
      const waiting = [...rows];
      await inParallel(Math.min(jobs, rows.length), async (job) => {
        await sleep((job * STAGGER_MS * 2) / availableParallelism());
        for (let row = waiting.shift(); row && !interrupted.aborted; row = waiting.shift()) {
          const directory = join(runs, `${system}.${row.name}`);
          const result = await runRow({ ...row, directory, program, helpers, isPatient: false }, interrupted);
          const entry = { system, row: row.name, origin, ...result };
          measured.push(entry);
          report(`${system} ${row.name}`, result);
          if (values.keep || !hasPassed(entry)) console.error(`  ${directory}`);
          else rmSync(directory, { recursive: true });
        }
      });
    }
  });
  if (readdirSync(runs).length === 0) rmSync(runs, { recursive: true });
  if (!interrupted.aborted) console.log(tableOf(values.save ? save(measured) : measured));
  return exitCodeOf(interrupted) ?? Number(!measured.every(hasPassed));
});
