/** Times a planned move to site B and back, and then the failover of site B after the loss of site A, which has the initial members. */
import { setTimeout as sleep } from "node:timers/promises";
import { loadsAt, progressOf, stopAll } from "../../test/support/sites/site-load.ts";
import { SITE_A, SITE_B, type Sites, STANDBY, withSites } from "../../test/support/sites/sites.ts";
import { until } from "../../test/support/until.ts";
import { median } from "../judge.ts";

const PAUSE_MS = 50;
const CONFIG = "--config-file /etc/quorate.yaml";
const MAX_WAIT_MS = 2_000;
const MAX_PROMOTION_MS = 10_000;

const ROWS = {
  wait: "Planned move: the longest wait of a client, in ms",
  retries: "Planned move: failed requests",
  move: "Planned move: until the command ends, in ms",
  firstWrite: "Promotion: until the first write, in ms",
  promotion: "Promotion: until the command ends with three voters, in ms",
};
type Round = Record<keyof typeof ROWS, number>;

async function round(sites: Sites): Promise<Round> {
  const [atA, atB] = [loadsAt(sites, SITE_A, PAUSE_MS), loadsAt(sites, SITE_B, PAUSE_MS)];
  const all = [...atA, ...atB];
  await progressOf(all);
  // The first requests have waited for their logins.
  for (const load of all) load.longestWaitMs = 0;
  const movedAt = performance.now();
  await sites.command("a1", `quorate set-voters --voters ${SITE_B} ${CONFIG}`);
  const move = performance.now() - movedAt;
  await sites.command("b1", `quorate set-voters --voters ${SITE_A} ${CONFIG}`);
  await Promise.all([stopAll(atA), progressOf(atB)]);
  const wait = Math.max(...all.map((load) => load.longestWaitMs));
  const retries = all.reduce((sum, load) => sum + load.retries, 0);

  sites.cutLinks();
  await Promise.all(SITE_A.map((name) => sites.member(name).kill()));
  for (const name of SITE_B) {
    await until(`${name} misses its leader`, async () => (await sites.client(name).status()).leader === 0n);
  }
  const promotedAt = performance.now();
  const elapsed = (): number => performance.now() - promotedAt;
  const [firstWrite, promotion] = await Promise.all([
    Promise.any(SITE_B.map((name) => writeAt(sites, name))).then(elapsed),
    // The times do not include the fixed wait for signs of life in the archive.
    sites.command("b1", `quorate force-new-cluster --confirm-lost --even-if-alive ${CONFIG}`).then(elapsed),
  ]);
  await stopAll(atB);
  const db = sites.connect("b1", "app");
  for (const load of all) await load.verify(db);
  return { wait, retries, move, firstWrite, promotion };
}

/** Repeats a put until it succeeds. A load would be later, because it also waits for the member at which it reads. */
async function writeAt(sites: Sites, name: string): Promise<void> {
  const client = sites.client(name);
  while (!client.closed && !(await client.put("first", "write").catch(() => undefined))) await sleep(PAUSE_MS);
}

export async function moves(rounds: number, interrupted: AbortSignal): Promise<boolean> {
  const done: Round[] = [];
  while (done.length < rounds) {
    interrupted.throwIfAborted();
    done.push(await withSites(STANDBY, round));
  }
  console.log(`| Two sites | Median of ${rounds} | Highest |\n|---|---|---|`);
  for (const [figure, title] of Object.entries(ROWS)) {
    const values = done.map((each) => each[figure as keyof Round]);
    console.log(`| ${title} | ${median(values)?.toFixed(0)} | ${Math.max(...values).toFixed(0)} |`);
  }
  return done.every(({ wait, promotion }) => wait < MAX_WAIT_MS && promotion < MAX_PROMOTION_MS);
}
