import { Counter } from "../collections.ts";
import type { Violation } from "../history.ts";
import { Random } from "../random.ts";
import type { RunOptions, RunResult } from "../run.ts";
import { SimArchive } from "../sim-archive.ts";
import { Network, NOWHERE, peerUrl } from "../sim-network.ts";
import { textOf } from "../supervisor.ts";
import { World } from "../world.ts";
import { Alerts } from "./alerts.ts";
import { keepListening, keepRestoring, settleArchive } from "./archive/episodes.ts";
import { expectUpkeep } from "./archive/upkeep.ts";
import { Witness } from "./archive/witness.ts";
import { episodesOf } from "./catalog.ts";
import { BOOTSTRAP, TWIN_HOST } from "./episodes.ts";
import { Faults } from "./faults.ts";
import { Fleet } from "./fleet.ts";
import { Ledger } from "./ledger.ts";
import { drawHardware, drawSetup, type Scene, type Setup } from "./scene.ts";
import { checkVote } from "./sites/checks.ts";
import { converge, type Stage } from "./stage.ts";

const WRITE_EVERY_MS = 400;

/** The parts of a result that depend on what was played. */
type Summary = Pick<RunResult, "faultyMs" | "operations" | "checked" | "plan" | "steps">;

interface Script {
  readonly setup: Setup;
  /** Must finish the world. */
  readonly play: (stage: Stage) => Promise<unknown>;
  /** Called after the world has finished. */
  readonly summarize: (stage: Stage) => Summary;
}

/** Runs one seed of members with --join. `aim` replaces parts of what the seed draws. */
export function runJoining(seed: string, options: RunOptions = {}, aim: Partial<Setup> = {}): Promise<RunResult> {
  return runScript(seed, options, {
    setup: { ...drawSetup(seed), ...aim },
    play: (stage) => Promise.all([play(stage), keepWriting(stage)]),
    summarize: ({ faults, world, ledger, checked, setup }) => ({
      faultyMs: Math.min(faults.totalMs, world.now),
      operations: { put: ledger.acknowledged },
      checked: checked.counts,
      plan: JSON.stringify(setup),
    }),
  });
}

/** Plays the script on a new stage, until it ends or a check fails. */
export async function runScript(seed: string, { onLine }: RunOptions, script: Script): Promise<RunResult> {
  const before = process.cpuUsage();
  let failure: Violation | undefined;
  const fail = (checker: string, message: string): void => {
    failure ??= { checker, message, at: world.now };
    world.finish();
  };
  const world: World = new World((owner, error) => fail("uncaught", `${owner?.name ?? "world"}: ${textOf(error)}`));
  world.trace.onLine = onLine;
  const stage = createStage(seed, script.setup, world, fail);
  world.schedule(undefined, 0, "begin", () => void script.play(stage));
  await world.run();
  const { user, system } = process.cpuUsage(before);
  return {
    seed,
    traceHash: world.trace.hash,
    simulatedMs: world.now,
    cpuMs: (user + system) / 1_000,
    events: world.events,
    faults: stage.counts.counts,
    failure,
    lastLines: world.trace.lastLines,
    ...script.summarize(stage),
  };
}

export function createStage(seed: string, setup: Setup, world: World, fail: Scene["fail"]): Stage {
  const [hardware, random] = [drawHardware(seed), new Random(seed)];
  const [counts, checked] = [new Counter(), new Counter()];
  const sleep = (milliseconds: number): Promise<void> => world.delay(undefined, milliseconds, "wait");
  const [archive, elsewhere] = [new SimArchive({ world, random, counts }), new SimArchive({ world, random, counts })];
  const shared = { label: "", setup, hardware, world, archive, elsewhere, random, counts, checked, sleep, fail };
  return createCluster({ ...shared, witness: new Witness(shared) });
}

function createCluster(shared: Omit<Scene, "network">): Stage {
  const { world, counts, hardware, random } = shared;
  const ignore = (): void => undefined;
  const network: Network = new Network({
    world,
    counts,
    plan: hardware,
    random: random.split("network"),
    resolve: (from, url) => faults.resolve(from, url) ?? (url === peerUrl(TWIN_HOST) ? TWIN_HOST : NOWHERE),
    onSend: (host, message) => checkVote(scene, fleet, host, message),
    onReceived: ignore,
    onSnapshot: ignore,
  });
  const scene = { ...shared, network };
  const ledger = new Ledger(scene);
  const alerts: Alerts = new Alerts(
    scene,
    ledger,
    () => faults.isCalm && fleet.initialMembers().some(({ process }) => process?.server),
  );
  const fleet: Fleet = new Fleet(scene, {
    onReady: (process) => ledger.serves(process),
    onLogged: (process, message, fields) => {
      alerts.logged(process, message, fields);
      ledger.logged(message, fields);
      faults.logged(process, message);
    },
  });
  const faults: Faults = new Faults({ ...scene, random: random.split("faults") }, fleet);
  const another: Stage["another"] = (label, changes) => {
    const setup = { ...shared.setup, encrypts: fleet.encrypts, replicas: 0, ...changes };
    const other = createCluster({ ...shared, label, setup, random: random.split(`${label}${world.now}`) });
    void Promise.all([keepWriting(other), keepListening(other)]);
    return other;
  };
  return { ...scene, fleet, faults, ledger, another };
}

async function play(stage: Stage): Promise<void> {
  const { setup, world, fleet, checked } = stage;
  if (setup.archives) void Promise.all([keepListening(stage), keepRestoring(stage)]);
  for (let number = 0; number <= setup.episodes; number++) {
    // A change in the timing of the product leaves the episodes of a seed as they are.
    const random = stage.random.split(`episode ${number}`);
    const possible = episodesOf(setup).filter(
      ({ name, minMembers, maxMembers = Infinity, minReplicas = 0 }) =>
        minMembers <= fleet.size &&
        fleet.size <= maxMembers &&
        minReplicas <= setup.replicas &&
        name === (setup.only ?? name),
    );
    const episode = number === 0 ? BOOTSTRAP : random.pick(possible);
    world.note("world", "episode", episode.name);
    await episode.play({ ...stage, random });
    await converge(stage, episode.name);
    if (setup.archives) await settleArchive(stage, episode.name);
    checked.add(`whole after: ${episode.name}`);
  }
  if (setup.archives) await expectUpkeep(stage);
  world.finish();
}

async function keepWriting({ fleet, ledger, random, sleep }: Stage): Promise<void> {
  while (fleet.size > 0) {
    await sleep(random.exponential(WRITE_EVERY_MS));
    if (fleet.serving.length > 0 && !ledger.isIdle) void ledger.write(random.pick(fleet.serving));
  }
}
