import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename } from "node:path";
import { parseArgs } from "node:util";
import { runProgram, wholeNumber } from "../test/support/harness.ts";
import { machine } from "./machine.ts";
import { chosenParts } from "./peers/parts.ts";
import { pictureOf } from "./peers/picture.ts";
import { type Running, withClusters } from "./peers/stores.ts";
import { less, more, rounded, Table } from "./peers/table.ts";
import { rsaCertificates, STORE_OPTIONS, STORE_USAGE, storesWithTls } from "./production/cluster.ts";
import { coresMarkdown } from "./production/cores.ts";
import { type Load, prepareLoad, WORKLOADS, type Workload } from "./production/load.ts";

const USAGE = `usage: node --import tsx bench/production.ts [options] [WORKLOAD...]

Loads three members of Quorate and of etcd in turns, with mutual TLS and with etcd's Go client on all members. Without a workload,
it runs all eight, in about 10 minutes: ${WORKLOADS.join(", ")}.
Needs Linux, Go and \`npm run build\`. Exits with 1 if a turn has a failed request or a wrong response.
${STORE_USAGE}
  --warm-up S        the workload update before all turns (10)
  --seconds S        the length of a turn (10)
  --rounds N         turns of each store for each workload (3)
  --picture FILE     draw the rates as SVG`;

/** The load runs this long before a turn. Before the first turn of a workload, Node has to compile its code. */
const LEAD_IN_SECONDS = { first: 1.5, later: 0.5 };

function readOptions() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      ...STORE_OPTIONS,
      "warm-up": { type: "string", default: "10" },
      seconds: { type: "string", default: "10" },
      rounds: { type: "string", default: "3" },
      picture: { type: "string" },
    },
  });
  return {
    workloads: [...chosenParts(positionals, WORKLOADS)],
    storeChoice: values,
    warmUpSeconds: wholeNumber("warm-up", values["warm-up"], 0),
    seconds: wholeNumber("seconds", values.seconds),
    rounds: wholeNumber("rounds", values.rounds),
    picture: values.picture,
  };
}

const rateRow = (workload: Workload) => more(`${workload}: operations a second`);

/** Prints the results so far even if it is interrupted. Returns whether all turns have succeeded. */
async function compare(
  all: readonly Running[],
  load: Load,
  { workloads, warmUpSeconds, seconds, rounds, picture }: ReturnType<typeof readOptions>,
  signal: AbortSignal,
): Promise<boolean> {
  const [rates, latencies, costs, busiest] = [new Table(all), new Table(all), new Table(all), new Table(all)];
  let isValid = true;

  async function turn(store: Running, workload: Workload, round: number): Promise<void> {
    const about = `${workload}, round ${round}, ${store.title}`;
    const leadInSeconds = round === 1 ? LEAD_IN_SECONDS.first : LEAD_IN_SECONDS.later;
    try {
      const { perSecond, p99Ms, cpuUs, busiestUs } = await load(store, { workload, leadInSeconds, seconds });
      console.error(`${about}: ${rounded(perSecond)} a second, p99 ${rounded(p99Ms)} ms, CPU ${rounded(cpuUs)} µs`);
      rates.add(rateRow(workload), store, perSecond);
      latencies.add(less(`${workload}: p99, ms`), store, p99Ms);
      costs.add(less(`${workload}: CPU time of an operation, µs`), store, cpuUs);
      busiest.add(less(`${workload}: CPU time of an operation at the busiest member, µs`), store, busiestUs);
    } catch (error) {
      signal.throwIfAborted();
      console.error(`${about}: ${error}`);
      rates.omit(about, error);
      isValid = false;
    }
  }

  for (const store of all) {
    console.error(`warming up ${store.title}`);
    await load(store, { workload: "update", leadInSeconds: 0, seconds: warmUpSeconds });
  }
  try {
    for (const workload of workloads) {
      for (let round = 1; round <= rounds; round++) for (const store of all) await turn(store, workload, round);
    }
  } finally {
    console.log(`Each cell has the median and the range of ${rounds} turns of ${seconds} s.\n\n${rates.markdown()}\n`);
    if (picture !== undefined) {
      const title = "Operations a second with mutual TLS and clients on all members";
      await writeFile(picture, pictureOf(title, rates, workloads.map(rateRow)));
      console.log(`![${title}](${basename(picture)})\n`);
    }
    console.log(`${latencies.markdown()}\n\n${costs.markdown()}\n\n${coresMarkdown(busiest, all)}`);
  }
  return isValid;
}

await runProgram(USAGE, async (signal) => {
  const options = readOptions();
  const here = machine(tmpdir());
  const certificates = rsaCertificates();
  try {
    const stores = storesWithTls(certificates, options.storeChoice);
    const load = await prepareLoad(certificates.files.directory, signal);
    console.log(`${here.cpu}, ${here.cores} cores, load ${here.load.toFixed(1)}, Node ${here.node}.`);
    return (await withClusters(stores, (all) => compare(all, load, options, signal))) ? 0 : 1;
  } finally {
    certificates.files.remove();
  }
});
