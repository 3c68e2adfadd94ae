import type { CampaignRequest, LeaderKey, ResignRequest } from "../../proto/generated/v3electionpb.ts";
import type { LockRequest, UnlockRequest } from "../../proto/generated/v3lockpb.ts";
import type { Random } from "../simulator/random.ts";
import { CHOSEN_BY_SERVER, callOf, type MethodCall, type Operation, type Outcome } from "./operation.ts";

/** No name begins with another one and a slash, because their queues would mix. */
const LOCKS = ["lock", "k\xff"] as const;
const SEATS = ["seat", ""] as const;

/** A client that holds a lock, leads, or waits. Its key may have been deleted by other requests. */
interface Place {
  readonly name: string;
  readonly lease: bigint;
  readonly leader: LeaderKey;
}

/** What the answers so far have told. */
export interface Recipes {
  places: readonly Place[];
  /** The election that the last operation has won. */
  won: string | undefined;
}

export function noRecipes(): Recipes {
  return { places: [], won: undefined };
}

export function drawRecipe(random: Random, { places, won }: Recipes, leases: readonly bigint[]): MethodCall {
  if (won !== undefined) return callOf("ElectionObserve", { name: won });
  // The key contains the lease, so a lease that the server chooses would make the answers differ.
  const known = leases.filter((lease) => lease < CHOSEN_BY_SERVER);
  const lease = known.length > 0 && random.chance(0.9) ? random.pick(known) : BigInt(random.between(1, 12));
  const strange: LeaderKey = { name: "seat", key: "seat/1", rev: random.between(0, 20), lease: 1n };
  const leader = places.length > 0 && random.chance(0.8) ? random.pick(places).leader : strange;
  const value = Buffer.from(random.pick(["", "one", "two"]));
  return random.weighted<() => MethodCall>([
    [4, () => callOf("LockLock", { name: random.pick(LOCKS), lease })],
    [3, () => callOf("LockUnlock", { key: random.chance(0.9) ? leader.key : "" })],
    [4, () => callOf("ElectionCampaign", { name: random.pick(SEATS), lease, value })],
    [2, () => callOf("ElectionLeader", { name: random.pick(SEATS) })],
    [2, () => callOf("ElectionProclaim", { leader: random.chance(0.9) ? leader : undefined, value })],
    [2, () => callOf("ElectionResign", { leader: random.chance(0.9) ? leader : undefined })],
  ])();
}

export function mustWait({ places, won }: Recipes, operation: Operation): boolean {
  if (operation.kind !== "call") return false;
  const { name, lease } = operation.request as LockRequest;
  if (operation.method === "ElectionObserve") return won !== name;
  const isEntry = operation.method === "LockLock" || operation.method === "ElectionCampaign";
  return isEntry && places.some((place) => place.name === name && place.lease !== lease);
}

export function learnRecipes(recipes: Recipes, operation: Operation, outcome: Outcome): void {
  recipes.won = undefined;
  if (outcome.kind === "error") return;
  const leave = (isGone: (place: Place) => boolean): void => {
    recipes.places = recipes.places.filter((place) => !isGone(place));
  };
  if (operation.kind === "leaseRevoke") {
    leave(({ lease }) => lease === operation.request.ID);
  }
  if (operation.kind !== "call") return;
  const { request, method } = operation;
  if (method === "LockLock") {
    const { name, lease } = request as LockRequest;
    const { key } = outcome.answer as { readonly key: string };
    recipes.places = [...recipes.places, { name, lease, leader: { name, key, rev: outcome.revision ?? 0, lease } }];
  } else if (method === "ElectionCampaign") {
    const { name, lease } = request as CampaignRequest;
    const { leader } = outcome.answer as { readonly leader: LeaderKey };
    recipes.places = [...recipes.places, { name, lease, leader }];
    recipes.won = name;
  } else if (method === "LockUnlock") {
    const { key } = request as UnlockRequest;
    leave(({ leader }) => leader.key === key);
  } else if (method === "ElectionResign") {
    const { leader } = request as ResignRequest;
    leave(({ leader: { key, rev } }) => key === leader?.key && rev === leader.rev);
  }
}
