import { rpcs } from "../../proto/generated/services.ts";
import { keepAliveOutcomeOf } from "./calls.ts";
import type { Operation } from "./history.ts";
import type { ClientStream } from "./sim-rpc.ts";
import type { Simulation } from "./simulation.ts";
import { outcomeOfError } from "./wire.ts";
import type { Client } from "./workload.ts";

/** The time between two rounds, per second of the longest time-to-live. */
const PERIOD_MS = 35;
const LEASES = 3;
/** The rounds on one stream before it is replaced by another. */
const ROUNDS = 12;
/** In one of this many rounds, a lease is abandoned. Its last response must still hold. */
const LET_GO_ONE_IN = 25;

/** Renews a few leases on one stream to one member at a time, like a client library. */
export function keepLeases(client: Client, deps: Simulation, isStopping: () => boolean): void {
  const { plan, world, port, history, cluster, fail } = deps;
  const { owner, number, random, knowledge } = client;
  const usualMs = plan.workload.leaseSeconds * PERIOD_MS;
  const kept = new Set<bigint>();
  /** Leases that are abandoned or reported to be gone. */
  const past = new Set<bigint>();

  world.schedule(owner, usualMs, "keeper", async () => {
    while (!isStopping()) {
      await useStream(random.pick(cluster.known()));
      await world.delay(owner, usualMs / 4, "keeper");
    }
  });

  /** Uses one stream until it ends. Responses arrive in the order of the requests (L-4). */
  async function useStream(member: number): Promise<void> {
    const open: Operation[] = [];
    let isOver = false;
    const stream: ClientStream<{ readonly ID: bigint }> = port.stream(
      owner,
      member,
      rpcs.LeaseLeaseKeepAlive,
      (answer) => {
        const { ID, TTL } = answer;
        const operation = open.shift();
        if (operation === undefined) return fail("keep-alive", `an answer for lease ${ID} that nobody asked for`);
        if (TTL <= 0) letGo(ID);
        history.settle(operation, keepAliveOutcomeOf(answer));
      },
      (code, message) => {
        isOver = true;
        for (const operation of open.splice(0)) history.settle(operation, outcomeOfError(code, message));
      },
    );
    // Often enough, like clients, or about as often as leases expire, so that renewals and revokes meet.
    const periodMs = usualMs * (random.chance(0.7) ? 1 : random.real(1, 8));
    // Some clients wait longer for a member that does not respond.
    const patience = random.pick([3, 10]) * LEASES;
    for (let round = 0; round < ROUNDS && !isOver && !isStopping(); round++) {
      if (open.length > patience) break;
      for (const ID of chosen()) {
        open.push(history.invoke(number, member, { kind: "leaseKeepAlive", id: ID }));
        stream.send({ ID });
      }
      await world.delay(owner, periodMs * random.real(0.9, 1.1), "keeper");
    }
    stream.close();
  }

  /** The leases of the last round, except for abandoned ones, which are replaced by the newest. */
  function chosen(): Iterable<bigint> {
    for (const id of kept) if (random.chance(1 / LET_GO_ONE_IN)) letGo(id);
    for (const id of knowledge.leases.toReversed()) if (kept.size < LEASES && !past.has(id)) kept.add(id);
    return kept;
  }

  function letGo(id: bigint): void {
    past.add(id);
    kept.delete(id);
  }
}
