import { join } from "node:path";
import { parseArgs } from "node:util";
import { root } from "../test/support/cluster.ts";
import { runProgram, wholeNumber } from "../test/support/harness.ts";
import { ClientProcess } from "./fleet/clients.ts";
import { isFlawless, type Phase, phasesOf } from "./fleet/phases.ts";
import { buildGoProgram } from "./go-program.ts";
import { machine } from "./machine.ts";
import type { Store } from "./peers/stores.ts";
import { less, Table } from "./peers/table.ts";
import { chosenStores, rsaCertificates, STORE_OPTIONS, STORE_USAGE } from "./production/cluster.ts";

const USAGE = `usage: node --import tsx bench/fleet.ts [options]

Starts many agents at once, each with its own Go client, mutual TLS, a session of 15 s and a watch. Then it restarts the three members
in turn. A modest client puts 20 times a second throughout. Needs Linux, Go, \`npm run build\`, and three open files for each agent.
Exits with 1 if Quorate loses a session, fails a put, or does not finish.
${STORE_USAGE}
  --agents N         the size of the fleet (3000)
  --limit S          the time for both phases of one store (180)`;

function readOptions() {
  const { values } = parseArgs({
    options: {
      ...STORE_OPTIONS,
      agents: { type: "string", default: "3000" },
      limit: { type: "string", default: "180" },
    },
  });
  return { storeChoice: values, size: wholeNumber("agents", values.agents), limit: wholeNumber("limit", values.limit) };
}

interface Setup {
  readonly program: string;
  readonly certificates: string;
  readonly size: number;
  readonly limit: number;
}

/** Only one cluster runs at a time. */
async function* run(store: Store, { program, certificates, size, limit }: Setup, interrupted: AbortSignal) {
  const cluster = await store.start();
  const job = { endpoints: cluster.endpoints.map((endpoint) => `https://${endpoint}`), certificates, agents: size };
  const agents = new ClientProcess(program, "agents", job, interrupted);
  const modest = new ClientProcess(program, "modest", job, interrupted);
  try {
    const deadline = Date.now() + 1_000 * limit;
    yield* phasesOf({ store: { ...store, cluster }, size, agents, modest, deadline, interrupted });
  } finally {
    await Promise.all([agents.end(), modest.end()]);
    await cluster.destroy();
  }
}

function record(table: Table, store: Store, phase: Phase): void {
  const { name, agents, modest } = phase;
  const figures = {
    "until all are ready, s": phase.readySeconds,
    "lost sessions": phase.lostSessions,
    elections: modest.elections,
    "until a change has reached all, s": phase.changeSeconds,
    "failed puts": modest.failures.length,
    "p50 of the puts, ms": modest.latency?.p50Ms,
    "p99 of the puts, ms": modest.latency?.p99Ms,
    "memory of a member, MiB": phase.memoryMiB,
    "own delay of the modest client, p99, ms": modest.lateness?.p99Ms,
    "own delay of the agents, p99, ms": agents.lateness?.p99Ms,
    "own delay of the agents, longest, ms": agents.lateness?.maxMs,
  };
  for (const [about, figure] of Object.entries(figures)) table.add(less(`${name}: ${about}`), store, figure);
  for (const failure of new Set(modest.failures)) {
    const count = modest.failures.filter((other) => other === failure).length;
    table.note(`Failed puts in the ${name} with ${store.title}: ${count} with "${failure}".`);
  }
  if (phase.unfinished !== undefined) table.omit(`the end of the ${name} with ${store.title}`, phase.unfinished);
}

await runProgram(USAGE, async (interrupted) => {
  const { storeChoice, size, limit } = readOptions();
  const here = machine();
  const certificates = rsaCertificates();
  try {
    const stores = chosenStores(storeChoice, certificates);
    const program = await buildGoProgram("fleet", join(root, ".tools", "bench"));
    const setup = { program, certificates: certificates.files.directory, size, limit };
    const table = new Table(stores);
    let hasFailed = false;
    for (const store of stores) {
      try {
        for await (const phase of run(store, setup, interrupted)) {
          record(table, store, phase);
          hasFailed ||= store.isQuorate && !isFlawless(phase);
        }
      } catch (error) {
        interrupted.throwIfAborted();
        console.error(error);
        table.omit(`the rest of the run with ${store.title}`, error);
        hasFailed ||= store.isQuorate;
      }
    }
    console.log(`${here.cpu}, ${here.cores} cores, Node ${here.node}.`);
    console.log(`Each store has one run with ${size.toLocaleString("en")} agents.\n\n${table.markdown()}`);
    return Number(hasFailed);
  } finally {
    certificates.files.remove();
  }
});
