import { readFile, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { parseArgs } from "node:util";
import { quorate, quorateScript } from "../test/support/cluster.ts";
import { runProgram, UsageError, wholeNumber } from "../test/support/harness.ts";
import type { Certificates } from "../test/support/secure-cluster.ts";
import { type Machine, machine } from "./machine.ts";
import { withClusters } from "./peers/stores.ts";
import { chosenStores, rsaCertificates, STORE_OPTIONS, STORE_USAGE } from "./production/cluster.ts";
import { GoClients } from "./requests/go-clients.ts";
import { libraryRows } from "./requests/library.ts";
import { fixed, Results, type Section } from "./requests/results.ts";
import { chosenRows, missingMethods, type Row, SETTINGS, type Setting } from "./requests/rows.ts";
import { type Plan, restart, runRow } from "./requests/turns.ts";
import { withSection } from "./results-page.ts";

const USAGE = `usage: npm run bench -- [options] [ROW...]

Measures each kind of request with three members of Quorate and of etcd, which take turns. All rows take about 35 minutes.
A row is a name such as grpc/put, or a pattern such as 'json/*' or '*/list*'. Needs Linux. QUORATE_BIN names an executable to measure.
Exits with 1 if a turn has a failed request or a wrong response.
  --list             show the rows
${STORE_USAGE}
  --seconds S        the length of a turn (${SETTINGS.default.seconds}, and ${SETTINGS.production.seconds} for the production rows)
  --warm-up S        each store runs each row this long before its turns (${SETTINGS.default.warmUpSeconds}, and ${SETTINGS.production.warmUpSeconds} for the production rows)
  --cold S           the length of the only turn of each row after a restart of all members, or 0 for none (2)
  --turns N          turns of each store in each row (3)
  --seed N           chooses the keys and the sizes of the values (1)
  --pictures FOLDER  write requests.svg and production.svg there
  --save             write the tables to bench/results.md, and the pictures beside it`;

function readOptions() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      ...STORE_OPTIONS,
      list: { type: "boolean" },
      seconds: { type: "string" },
      "warm-up": { type: "string" },
      cold: { type: "string", default: "2" },
      turns: { type: "string", default: "3" },
      seed: { type: "string", default: "1" },
      pictures: { type: "string" },
      save: { type: "boolean" },
    },
  });
  if (values.seconds !== undefined && !/^\d+(\.\d+)?$/.test(values.seconds))
    throw new UsageError(`--seconds must be a number such as 0.5, not "${values.seconds}"`);
  return {
    ...values,
    patterns: positionals,
    seconds: values.seconds === undefined ? undefined : Number(values.seconds),
    warmUp: values["warm-up"] === undefined ? undefined : wholeNumber("warm-up", values["warm-up"], 0),
    cold: wholeNumber("cold", values.cold, 0),
    turns: wholeNumber("turns", values.turns),
    seed: wholeNumber("seed", values.seed, 0),
    pictures: values.save ? import.meta.dirname : values.pictures,
  };
}

type Options = ReturnType<typeof readOptions>;

interface Run {
  readonly options: Options;
  readonly chosen: readonly Row[];
  readonly certificates: Certificates;
  readonly go: GoClients;
  readonly results: Results;
  readonly cold: Results;
  readonly signal: AbortSignal;
}

async function runSetting(
  setting: Setting,
  { options, chosen, certificates, go, results, cold, signal }: Run,
): Promise<void> {
  const seconds = options.seconds ?? SETTINGS[setting].seconds;
  const warmUpSeconds = options.warmUp ?? SETTINGS[setting].warmUpSeconds;
  console.error(`starting the clusters of the setting "${setting}"`);
  await withClusters(chosenStores(options, setting === "production" ? certificates : undefined), async (stores) => {
    for (const store of stores) await go.prepare("fill", store, setting);
    const warm = { stores, go, results, seconds, warmUpSeconds, turns: options.turns, signal };
    const rows = chosen.filter((one) => one.setting === setting);
    const run = async (row: Row, when: string, plan: Plan): Promise<void> => {
      const rates = await runRow(row, plan);
      const progress = `${when} ${chosen.indexOf(row) + 1}/${chosen.length} after ${process.uptime().toFixed(0)} s`;
      console.error(`${progress}, ${rates}, ratio ${fixed(plan.results.ratio(row))}`);
    };
    for (const row of rows) await run(row, "warm", warm);
    for (const row of options.cold > 0 ? rows : []) {
      await Promise.all(stores.map(restart));
      await run(row, "cold", { ...warm, results: cold, seconds: options.cold, warmUpSeconds: 0, turns: 1 });
    }
  });
}

function headOf({ name }: Section, { turns, seconds, warmUp, cold, seed }: Options, here: Machine): string {
  const usual = SETTINGS[name === "production" ? name : "default"];
  const program = quorate === quorateScript ? "" : `, the executable ${basename(quorate)}`;
  return `${here.cpu}, ${here.cores} cores, Node ${here.node}${program}, seed ${seed}.
Each cell of a store has the median and the range of ${turns} turns of ${seconds ?? usual.seconds} s. Each store first runs each row for ${warmUp ?? usual.warmUpSeconds} s.
The columns with ÷ divide the last store's median by another's. The column "cold ÷" does so for the first ${cold} s after a restart of all members.`;
}

async function save(name: string, figures: string, here: Machine): Promise<void> {
  const file = join(import.meta.dirname, "results.md");
  const command = ["node --import tsx bench/requests.ts", ...process.argv.slice(2)].join(" ");
  const origin = `\`${command}\` at ${here.commit ?? "unknown"} with Node ${process.versions.node}:`;
  await writeFile(file, withSection(await readFile(file, "utf8"), name, `${origin}\n\n${figures}\n`));
}

async function report({ options, results, cold, signal }: Run, here: Machine): Promise<void> {
  for (const section of results.sections(cold)) {
    const { name, caption, picture, tables } = section;
    const parts = [headOf(section, options, here), ...results.failures, ...cold.failures];
    if (options.pictures !== undefined && !signal.aborted) {
      await writeFile(join(options.pictures, `${name}.svg`), picture);
      parts.push(`![${caption}](${name}.svg)`);
    }
    const figures = [...parts, tables].join("\n\n");
    console.log(`${figures}\n`);
    if (options.save && !signal.aborted) await save(name, figures, here);
  }
}

await runProgram(USAGE, async (signal) => {
  const options = readOptions();
  const here = machine();
  const certificates = rsaCertificates();
  try {
    const [results, cold] = [new Results(chosenStores(options)), new Results(chosenStores(options))];
    const go = await GoClients.build({ seed: options.seed, certificates: certificates.files.directory, signal });
    const settings = Object.keys(SETTINGS) as Setting[];
    const rows = [...(await go.rows()), ...libraryRows(options.versus)];
    const all = settings.flatMap((setting) => rows.filter((row) => row.setting === setting));
    const missing = missingMethods(all);
    if (missing.length > 0) throw new Error(`bench/go/requests/table.go needs rows for: ${missing.join(", ")}`);
    const run = { options, chosen: chosenRows(all, options.patterns), certificates, go, results, cold, signal };
    if (options.list) {
      for (const { name, about } of run.chosen) console.log(`${name.padEnd(24)}${about}`);
      return 0;
    }
    try {
      for (const setting of new Set(run.chosen.map((row) => row.setting))) await runSetting(setting, run);
    } finally {
      await report(run, here);
    }
    return results.failures.length + cold.failures.length > 0 ? 1 : 0;
  } finally {
    certificates.files.remove();
  }
});
