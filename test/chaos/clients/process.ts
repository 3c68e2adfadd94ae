/** One process of clients. clients.ts starts it with its `Settings`, and sends it `Order`s, one on each line. */
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { JOURNAL } from "../history.ts";
import { Client } from "./client.ts";
import { readAtTheEnd, readEverywhere, useKeys, useRegisters } from "./keys.ts";
import { awaitExpiries, keepSteadily, useLeases, useLock } from "./leases.ts";
import type { Target } from "./link.ts";
import { type Settings, Site } from "./site.ts";
import { setUp, tryPermissions } from "./users.ts";
import { compactBehind, Watcher } from "./watches.ts";

/** The process answers each order with one line, when it has carried it out. */
export type Order =
  | { readonly kind: "setUp" | "start" | "compact" | "finish" }
  | { readonly kind: "targets"; readonly targets: readonly Target[] };

export interface Answer {
  readonly id: number;
  readonly text: string;
}

const FLUSH_MS = 250;

const site = new Site(JSON.parse(process.argv[2] ?? ""));
const { role, withUsers } = site.settings;
const clients = (count: number, name: string): Client[] =>
  Array.from({ length: count }, (_, at) => new Client(site, `${name}-${at + 1}`));
const journal = new Watcher(new Client(site, JOURNAL));
const watchers = [journal, ...clients(4, "watcher").map((client) => new Watcher(client))];
const compactor = new Client(site, "compactor", { user: "root" });

async function compactNowAndThen(): Promise<void> {
  while (!site.isStopping) {
    await sleep(100);
    if (compactor.random.chance(0.02)) await compactBehind(journal, compactor);
  }
}

const WORK: Record<Settings["role"], () => Promise<void>[]> = {
  watches: () => [...watchers.map((watcher) => watcher.run()), compactNowAndThen()],
  keys: () => [...clients(8, "keys").map(useKeys), ...clients(2, "register").map(useRegisters), readEverywhere(site)],
  sessions: () => [
    ...clients(2, "swapper").map(useRegisters),
    ...clients(6, "lease").map(useLeases),
    ...clients(4, "locker").map((client, at) => useLock(client, at % 2 === 0 ? "a" : "b")),
    keepSteadily(site),
    ...(withUsers ? [tryPermissions(site)] : []),
  ],
};

let working: Promise<unknown> = Promise.resolve();

async function finish(): Promise<void> {
  site.isStopping = true;
  for (const link of site.links) link.reconnect();
  if (role === "watches") {
    await readAtTheEnd(site);
    for (const watcher of watchers) watcher.finishAt(site.knowledge.revision);
  }
  await working;
  if (role === "sessions") await awaitExpiries(new Client(site, "expiries"));
  site.flush();
}

async function carryOut(order: Order): Promise<string> {
  if (order.kind === "compact") return await compactBehind(journal, compactor);
  if (order.kind === "targets") site.setTargets(order.targets);
  else if (order.kind === "setUp") await setUp(site);
  else if (order.kind === "start") working = Promise.all(WORK[role]());
  else await finish();
  return "";
}

setInterval(() => site.flush(), FLUSH_MS);
createInterface({ input: process.stdin })
  .on("line", async (line) => {
    const { id, order } = JSON.parse(line) as { id: number; order: Order };
    console.log(JSON.stringify({ id, text: await carryOut(order) } satisfies Answer));
  })
  .on("close", () => {
    site.flush();
    process.exit(0);
  });
