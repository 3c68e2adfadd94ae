/** Plans with clients that raise alarms, move the leader, and read with transactions that are partly serializable. */
import { AlarmRequestAlarmAction, AlarmType } from "../../proto/generated/etcdserverpb.ts";
import { calls } from "./calls.ts";
import { Random } from "./random.ts";
import type { Simulation } from "./simulation.ts";
import type { Plan } from "./swarm.ts";
import type { ScriptedClient, Workload } from "./workload.ts";

const { GET, ACTIVATE, DEACTIVATE } = AlarmRequestAlarmAction;

/** One plan in this many has these clients. */
const ONE_IN = 4;
/** The number of the first of them. */
const FIRST_CLIENT = 400;
/** An id that no member has. */
const STRANGER = 77n;
const RETRY_MS = 500;

type Deps = Simulation & { readonly client: ScriptedClient };

export function sometimesWithRareRequests(plan: Plan): Plan {
  return new Random(plan.seed).split("has rare requests").chance(1 / ONE_IN) ? { ...plan, rareRequests: true } : plan;
}

/** Each client repeats its step about `times` times, until the faults end. */
export function startRareRequests(simulation: Simulation, workload: Workload): void {
  const { plan, world } = simulation;
  const repeat = async (position: number, times: number, step: (deps: Deps) => Promise<void>): Promise<void> => {
    const random = simulation.random.split(`client ${position}`);
    const client = workload.scripted(FIRST_CLIENT + position);
    for (;;) {
      await world.delay(undefined, random.exponential(plan.safetyMs / times), "think");
      if (isHealed(simulation)) return;
      await step({ ...simulation, random, client });
    }
  };
  void Promise.all([repeat(1, 100, readWithTxn), repeat(2, 20, moveLeader), repeat(3, 8, raiseAlarms)]);
}

/** Clears alarms from the end of the faults until the recovery, because a delayed request can still raise one. */
export async function keepDisarming(simulation: Simulation, workload: Workload): Promise<void> {
  const deps = { ...simulation, client: workload.scripted(FIRST_CLIENT) };
  while (simulation.history.phases.recovered === undefined) await disarm(deps);
}

/** A member that lacks the put must wait for it, unless all ranges are serializable. */
async function readWithTxn(deps: Deps): Promise<void> {
  const { client, random } = deps;
  if (random.chance(0.3)) await client.put(anyMember(deps));
  const txn = random.chance(0.25) ? client.requests.conditions() : client.requests.readTxn();
  await client.send(anyMember(deps), calls.txn(txn));
}

/** Also asks followers, and names learners, members that are down, and the leader itself. */
async function moveLeader(deps: Deps): Promise<void> {
  const { client, cluster, random } = deps;
  const leader = random.chance(0.7) ? cluster.leader()?.number : undefined;
  await client.send(leader ?? anyMember(deps), calls.moveLeader({ targetID: anyId(deps) }));
}

/** CORRUPT names no member, because that member would refuse reads, or heal. The model does not know the alarms of replicas. */
async function raiseAlarms(deps: Deps): Promise<void> {
  const { client, plan, random, world } = deps;
  for (let left = random.between(1, 3); left > 0 && !isHealed(deps); left--) {
    const alarm = random.chance(0.25) ? AlarmType.CORRUPT : AlarmType.NOSPACE;
    const memberID = alarm === AlarmType.CORRUPT || plan.demotes !== undefined ? STRANGER : anyId(deps);
    const action = random.pick([ACTIVATE, ACTIVATE, ACTIVATE, DEACTIVATE, GET]);
    await client.send(anyMember(deps), calls.alarm({ action, alarm, memberID }));
  }
  await world.delay(undefined, plan.electionMs * random.logReal(0.1, 4), "alarm");
  for (let isClear = false; !isClear && !isHealed(deps); ) isClear = await disarm(deps);
}

/** Lists the alarms, and tries to clear them. Returns whether the list was empty. */
async function disarm(deps: Deps): Promise<boolean> {
  const { client, world } = deps;
  const member = anyMember(deps);
  const outcome = await client.send(member, calls.alarm({ action: GET }));
  const alarms = outcome.kind === "ok" && outcome.response.kind === "alarm" ? outcome.response.alarms : undefined;
  for (const alarm of alarms ?? []) await client.send(member, calls.alarm({ ...alarm, action: DEACTIVATE }));
  await world.delay(undefined, RETRY_MS, "retry");
  return alarms?.length === 0;
}

function isHealed({ history }: Simulation): boolean {
  return history.phases.healed !== undefined;
}

function anyMember({ cluster, random }: Deps): number {
  return random.pick(cluster.known());
}

function anyId({ cluster, random }: Deps): bigint {
  return random.pick([STRANGER, ...cluster.roster.newest.records.map(({ id }) => id)]);
}
