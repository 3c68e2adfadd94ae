import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFailed, onTestFinished, test } from "vitest";
import { buildGoProgram } from "../../bench/go-program.ts";
import { provide } from "../../scripts/install/tools.ts";
import { cellOf, FAULT_MS, GRACE_MS, missesOf, seconds, TTL_SECONDS } from "../chaos/lasting/cells.ts";
import { goClient } from "../chaos/lasting/clients/go.ts";
import { User, workUntil } from "../chaos/lasting/user.ts";
import { now } from "../stress/clock.ts";
import { BUILD_MS, type ComposeCluster, type ContainerMember, createComposeCluster, until } from "./compose-cluster.ts";

const CUT_OFF = `table inet cut {
  chain incoming { type filter hook input priority 0; tcp dport 2380 counter drop; tcp sport 2380 counter drop; }
  chain outgoing { type filter hook output priority 0; tcp dport 2380 counter drop; tcp sport 2380 counter drop; }
}`;

const scratch = mkdtempSync(join(tmpdir(), "quorate-cut-off-"));
let cluster: ComposeCluster;
let program: string;

beforeAll(async () => {
  provide(["nft"]);
  program = await buildGoProgram("driven", scratch);
  cluster = await createComposeCluster();
  await cluster.up();
}, 2 * BUILD_MS);

afterAll(async () => {
  rmSync(scratch, { recursive: true });
  await cluster?.destroy();
}, 300_000);

/** Runs nft in the network of the container. That needs root, and an engine on this machine. */
async function nftAt(member: ContainerMember, command: string): Promise<string> {
  const { State, Config } = await (await member.container()).inspect();
  const enter = (...words: string[]): string =>
    execFileSync("nsenter", [`--target=${State.Pid}`, "--net", "--uts", ...words], { encoding: "utf8" });
  // With a remote engine, the id could be that of another process.
  expect(enter("uname", "-n").trim()).toBe(Config.Hostname);
  return enter("nft", command);
}

/** Starts a Go program with all endpoints, whose watch and renewals begin at this member. */
async function startUser(key: string, member: ContainerMember): Promise<User> {
  const user = new User(key, member.name);
  const settings = {
    endpoints: cluster.endpoints,
    authorityFile: undefined,
    home: cluster.members.indexOf(member),
    homeId: `${(await member.client.status()).header?.memberId}`,
    key,
    ttlSeconds: TTL_SECONDS,
    detectsSilence: false,
  };
  const client = await goClient(program, settings, user);
  onTestFinished(() => user.stop().then(client.close));
  user.start(client);
  return user;
}

test.each(["follower", "leader"])("Go programs are served beside a cut-off %s", { timeout: 300_000 }, async (role) => {
  const leader = await cluster.leader();
  const victim = cluster.members.find((member) => (member === leader) === (role === "leader")) as ContainerMember;
  const users = await Promise.all(cluster.members.map((member) => startUser(role, member)));
  await until("all programs see writes", async () => users.every(({ changes }) => changes.length > 5));

  onTestFailed(async () => {
    for (const member of cluster.members) console.log(`The log of ${member.name}:\n${await member.log()}`);
  });
  await nftAt(victim, CUT_OFF);
  console.log(`  ${victim.name} is cut off at ${new Date().toISOString()}`);
  const faultAt = now();
  const span = { from: faultAt + GRACE_MS, until: faultAt + FAULT_MS };
  await workUntil(users, span.until);
  const cell = cellOf(users, faultAt, span);
  const counters = await nftAt(victim, "list table inet cut");
  await nftAt(victim, "delete table inet cut");

  const last = cell.lastFailureMs === undefined ? "none" : `at ${seconds(cell.lastFailureMs)}`;
  console.log(`  cut-off ${role}: ${cell.failed} of ${cell.calls} calls failed from ${seconds(GRACE_MS)} on`);
  console.log(`  last failed call: ${last}; watch lag: ${seconds(cell.lagMs)}; lost leases: ${cell.lostLeases}`);
  expect(counters).toMatch(/packets [1-9]/);
  expect(users.flatMap(({ name, losses }) => [...losses.values()].map((text) => `${name}: ${text}`))).toEqual([]);
  expect(missesOf(cell)).toEqual([]);
  await victim.caughtUp(cluster.members);
});
