/** Kept situations of bench/situations.ts: each reaches its end without a wrong answer or a crash. A test prints how the clients have fared. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, test, vi } from "vitest";
import { root } from "./programs.ts";
import { type ClientKind, KINDS } from "./situations/clients/client.ts";
import { hasPassed, Judge, lineOf } from "./situations/judge.ts";
import { buildHelpers, type Helpers } from "./situations/runs.ts";
import { drawSituation, parseSituation, type Situation, textOf } from "./situations/situation.ts";

/** Add each situation that has found a defect. */
const SITUATIONS: readonly Situation[] = [
  // A member stopped on a full disk, and could not start again.
  drawSituation(378_497_417),
  // Leases expired while the balancer had no ready member.
  { ...drawSituation(197_534_542), balancer: "service" },
  // A read failed before the client's own timeout, which would have closed its connection through the balancer.
  { ...drawSituation(578_025_184), balancer: "service" },
  // The only member that had stayed up was late to campaign when the others returned.
  drawSituation(352_863_631),
  // The leader answered no renewal after the loss of its quorum.
  drawSituation(986_549_960),
  // Patroni could not read the answer to a renewal at a graceful stop.
  drawSituation(204_348_675),
  // Leases ended sooner than with etcd, because a killed leader was replaced sooner.
  drawSituation(710_589_345),
  // A leader resigned for a link that was slow for four seconds.
  drawSituation(624_176_992),
  // A member refused clients that had nowhere to go, and ended their watches.
  parseSituation("fault=partition,victims=follower,lasts=4"),
  parseSituation("fault=disk-slow,victims=follower,lasts=10"),
  // A member closed connections that the balancer could not replace.
  parseSituation("fault=partition,victims=all,lasts=10"),
  // Followers waited for a leader that had stepped down.
  parseSituation("fault=partition,victims=all,lasts=flapping"),
  // A member took each call through nginx for the first attempt of a new client, and refused it.
  parseSituation("fault=partition,victims=all,lasts=10,balancer=nginx"),
];

const RUNS = join(root, "chaos-runs");
const kinds = Object.keys(KINDS) as ClientKind[];
const programs = { quorate: join(root, "bin/quorate"), etcd: process.env["NEWEST_ETCD_BIN"] ?? "" };
let helpers: Helpers;

vi.setConfig({ testTimeout: 900_000 });

beforeAll(async () => {
  if (programs.etcd === "") throw new Error("NEWEST_ETCD_BIN is not set: run `npm run test:all -- situations`");
  mkdirSync(RUNS, { recursive: true });
  helpers = await buildHelpers(kinds);
}, 900_000);

const cases = SITUATIONS.map((situation) => [textOf(situation), situation] as const);

test.for(cases)("%s", async ([, situation], { expect, signal }) => {
  const out = mkdtempSync(join(RUNS, "situations-"));
  const judgement = await new Judge({ programs, kinds, helpers, jobs: 2, out }, signal).judge(situation);
  console.log(lineOf(judgement));
  expect(hasPassed(judgement), `${lineOf(judgement)}\nThe logs are in ${out}`).toBe(true);
  rmSync(out, { recursive: true });
});
