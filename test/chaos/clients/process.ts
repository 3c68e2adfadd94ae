/** One process of clients. clients.ts starts it with its `Settings`. */

import { setTimeout as sleep } from "node:timers/promises";
import { serve } from "../../support/helper.ts";
import { now, recordEvent } from "../events.ts";
import { JOURNAL, VOLLEY } from "../history.ts";
import { Client } from "./client.ts";
import { readAtTheEnd, readEverywhere, useKeys, useRegisters } from "./keys.ts";
import { awaitExpiries, keepSteadily, useLeases, useLock } from "./leases.ts";
import { type Settings, Site } from "./site.ts";
import { setUp, tryPermissions } from "./users.ts";
import { sendVolleys } from "./volleys.ts";
import { compactBehind, Watcher } from "./watches.ts";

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
  keys: () => [
    ...clients(8, "keys").map(useKeys),
    ...clients(2, "register").map(useRegisters),
    readEverywhere(site),
    ...site.links.map((link) => sendVolleys(new Client(site, `${VOLLEY}-${link.member}`, { link }))),
  ],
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

const desk = {
  setUp: () => setUp(site),
  start(): void {
    working = Promise.all(WORK[role]());
  },
  compact: () => compactBehind(journal, compactor),
  finish,
};
export type ClientDesk = typeof desk;

setInterval(() => site.flush(), FLUSH_MS);
process.on("exit", () => site.flush());
process.on("uncaughtExceptionMonitor", ({ stack }) => {
  recordEvent(site.settings.directory, { kind: "problem", text: `a client has failed: ${stack}`, at: now() });
});
serve(desk);
