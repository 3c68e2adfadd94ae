/** Kept situations of bench/situations.ts: each guards against the return of a defect by which clients fared worse than with etcd. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, test, vi } from "vitest";
import { root } from "./programs.ts";
import { type ClientKind, KINDS } from "./situations/clients/client.ts";
import { Judge, lineOf } from "./situations/judge.ts";
import { buildHelpers, type Helpers } from "./situations/runs.ts";
import { drawSituation, parseSituation, type Situation, textOf } from "./situations/situation.ts";

const ALL_KINDS = Object.keys(KINDS) as ClientKind[];
/**
 * Patroni gives up 10 s after its last renewal. A partitioned leader of etcd confirms renewals for up to 2 s without a quorum, and Quorate's
 * does not. So Patroni can outlast a partition of all members for 10 s only with etcd.
 */
const WITHOUT_PATRONI = ALL_KINDS.filter((kind) => kind !== "Patroni");

/**
 * Add each situation that has found a defect, unless chance decides its verdict. It does if the fault lasts about as long as the clients'
 * leases, or the calm about as long as the start of a member. Such a defect needs a schedule in the simulator or a script of Raft.
 */
const SITUATIONS: readonly (Situation & { readonly kinds?: readonly ClientKind[] })[] = [
  // A member stopped on a full disk, and could not start again.
  drawSituation(378_497_417),
  // Leases expired while the balancer had no ready member.
  { ...drawSituation(197_534_542), balancer: "service" },
  // A read failed before the client's own timeout, which would have closed its connection through the balancer.
  { ...drawSituation(578_025_184), balancer: "service" },
  // Patroni could not read the answer to a renewal at a graceful stop. On busy cores, a restart can outlast the drawn lease of 10 s.
  { ...drawSituation(204_348_675), ttl: 30 },
  // A leader resigned for a link that was slow for four seconds.
  drawSituation(624_176_992),
  // A member refused clients that had nowhere to go, and ended their watches.
  parseSituation("fault=partition,victims=follower,lasts=4"),
  parseSituation("fault=disk-slow,victims=follower,lasts=10"),
  // A member closed connections that the balancer could not replace.
  { ...parseSituation("fault=partition,victims=all,lasts=10,ttl=30"), kinds: WITHOUT_PATRONI },
  // Followers waited for a leader that had stepped down.
  parseSituation("fault=partition,victims=all,lasts=flapping"),
  // A member took each call through nginx for the first attempt of a new client, and refused it.
  { ...parseSituation("fault=partition,victims=all,lasts=10,ttl=30,balancer=nginx"), kinds: WITHOUT_PATRONI },
];

const RUNS = join(root, "chaos-runs");
const programs = { quorate: join(root, "bin/quorate"), etcd: process.env["NEWEST_ETCD_BIN"] ?? "" };
let helpers: Helpers;

vi.setConfig({ testTimeout: 900_000 });

beforeAll(async () => {
  if (programs.etcd === "") throw new Error("NEWEST_ETCD_BIN is not set: run `npm run test:all -- situations`");
  mkdirSync(RUNS, { recursive: true });
  helpers = await buildHelpers(ALL_KINDS);
}, 900_000);

const cases = SITUATIONS.map((situation) => [textOf(situation), situation] as const);

// One run at a time. If two runs share two cores, the first store recovers while the clients of the second still repeat their calls.
test.for(cases)("%s", async ([, { kinds = ALL_KINDS, ...situation }], { expect, signal }) => {
  const out = mkdtempSync(join(RUNS, "situations-"));
  const judgement = await new Judge({ programs, kinds, helpers, jobs: 1, out }, signal).judge(situation);
  expect(judgement.verdict, `${lineOf(judgement)}\nThe logs are in ${out}`).toMatch(/^(better|equal)$/);
  rmSync(out, { recursive: true });
});
