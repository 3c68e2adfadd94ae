import type { Faults } from "./faults.ts";
import type { Fleet, Pod } from "./fleet.ts";
import type { Ledger } from "./ledger.ts";
import type { Scene, Setup } from "./scene.ts";

/** What an episode works with. */
export interface Stage extends Scene {
  readonly fleet: Fleet;
  readonly faults: Faults;
  readonly ledger: Ledger;
  /** Returns a cluster with its own network and clients, and the same archive. It ends when its size is set to 0. */
  readonly another: (label: string, changes: Partial<Setup>) => Stage;
}

/** Each step must end within this time after the faults. */
const PATIENCE_MS = 60_000;
const POLL_MS = 250;

export async function until(stage: Stage, goal: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
  const { world, fleet, faults, fail, sleep } = stage;
  const limit = world.schedule(undefined, faults.leftMs + PATIENCE_MS, "patience", () => {
    const states = fleet.all.flatMap((pod) =>
      pod.process ? `${pod.name}: ${pod.process.state} ${listOf(pod) ?? ""} ${pod.process.lastLogged}` : [],
    );
    fail("liveness", [`waited in vain until ${goal}`, ...states].join("\n"));
  });
  while (!(await isDone())) await sleep(POLL_MS);
  limit.cancel();
}

/** Waits until the faults have ended, exactly the wanted members have their roles, and all are ready and accept a write. */
export async function converge(
  stage: Stage,
  episode: string,
  voters: readonly Pod[] = stage.fleet.wanted,
): Promise<void> {
  const { fleet, faults, ledger, sleep } = stage;
  const { members, all: pods } = fleet;
  const list = members
    .map((pod) => `${pod.name}=${pod.url}${voters.includes(pod) ? "" : " (replica)"}`)
    .sort()
    .join();
  const isSettled = (pod: Pod): boolean => (pod.isOn ? listOf(pod) === list && !pod.process?.isStopping : !pod.process);
  await sleep(faults.leftMs);
  await until(stage, `the cluster is whole after "${episode}": ${list}`, async () => {
    if (!pods.every(isSettled)) return false;
    const written = await Promise.all(fleet.serving.map((process) => ledger.write(process)));
    return written.every(Boolean) && pods.every(isSettled);
  });
  for (const pod of members) pod.mayVote = voters.includes(pod);
}

/** Waits until each of these pods has acknowledged a write, and so has all earlier ones. */
export async function writeAt(stage: Stage, pods: readonly Pod[]): Promise<void> {
  for (const pod of pods) {
    await until(stage, `${pod.name} accepts a write`, () => !!pod.process && stage.ledger.write(pod.process));
  }
}

function listOf({ process }: Pod): string | undefined {
  const members = process?.server?.state.cluster.members();
  return members
    ?.map(
      ({ name, peerURLs, role }) =>
        `${name}=${peerURLs}${role === "replica" ? " (replica)" : role !== "voter" ? " (learner)" : ""}`,
    )
    .sort()
    .join();
}
