import { cp, readdir, rename, rm, truncate } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { expectAcknowledged, expectSameKeys, reconnecting } from "../../support/agreement.ts";
import type { MemberProcess } from "../../support/cluster.ts";
import { startForTest } from "../../support/fixtures.ts";
import { Load } from "../../support/load.ts";
import { memberIdOf } from "../../support/requests.ts";
import { until } from "../../support/until.ts";
import { changeLargest, changeValue, filesIn, flipped, stateOf, tableOf, walOf } from "./damage.ts";

const remove = (path: string): Promise<void> => rm(path, { recursive: true });
const segments = (member: MemberProcess) => filesIn(walOf(member), /\.wal$/);
const copyOf = ({ dataDir }: MemberProcess): string => `${dataDir}.copy`;

const DAMAGE: Record<string, (member: MemberProcess) => Promise<void>> = {
  "flipped bytes in the log": async (member) => changeLargest(await segments(member), flipped),
  "a zeroed start of the log": async (member) => changeLargest(await segments(member), (file) => file.fill(0, 0, 512)),
  "a log that is cut": async (member) =>
    changeLargest(await segments(member), (file, used) => file.subarray(0, used >> 1)),
  "a lost log": (member) => remove(walOf(member)),
  "flipped bytes in a segment of the store": async (member) =>
    changeLargest(await filesIn(stateOf(member), /\.seg$/), flipped),
  "an empty manifest of the store": async (member) => {
    for (const path of await filesIn(tableOf(member), /^MANIFEST/)) await truncate(path);
  },
  "a lost store": (member) => remove(stateOf(member)),
  "an empty disk": (member) => remove(member.dataDir),
  "an older copy of all data": async (member) => {
    await remove(member.dataDir);
    await rename(copyOf(member), member.dataDir);
  },
  "a segment of the store that is cut": async (member) =>
    changeLargest(await filesIn(stateOf(member), /\.seg$/), (file, used) => file.subarray(0, used >> 1)),
  "a wrong value with a valid checksum": (member) => changeValue(member, "marked value"),
};

test("eleven kinds of damage to one of three members heal under writes", { timeout: 400_000 }, async () => {
  const cluster = await startForTest(3, ["--heal", "--corrupt-check-time=1s", "--wal-segment-bytes=1048576"]);
  const { clients } = cluster;
  const idsOf = () => Promise.all(clients.map(memberIdOf));
  const ids = await idsOf();
  await cluster.client().put("marked", "marked value");
  const load = new Load(clients, 1, "load");

  let victim = cluster.member(0);
  for (const [round, [kind, damage]] of Object.entries(DAMAGE).entries()) {
    const isCopy = kind.startsWith("an older copy");
    // Only the leader to which a member has acknowledged entries can tell it that it has lost them.
    const chosen = round % 2 === 0 ? (await cluster.followers())[0] : await cluster.leader();
    // A member that has never got a store may still have its whole log, from which it creates a lost one.
    if (kind !== "a lost store") victim = chosen as MemberProcess;
    if (isCopy) {
      await victim.kill("SIGTERM");
      await cp(victim.dataDir, copyOf(victim), { recursive: true });
      victim.start();
      await cluster.ready();
    }
    await load.progress(100);
    // So that the store has the applied entries when the member stops.
    await reconnecting(() => cluster.client(victim).get("first"));
    await victim.kill("SIGTERM");
    await damage(victim);
    // Members give copies only of revisions that they have flushed.
    if (kind.includes("a segment of the store")) await load.progress(300);
    const donations = () =>
      cluster.others(victim).flatMap(({ log }) => log.match(/"sent database snapshot"/g) ?? []).length;
    const donated = donations();
    victim.start();
    await victim.logged("healed this member");
    const isPatched = victim.log.includes('"replaced":"damaged parts"');
    if (kind.includes("a segment of the store")) expect(isPatched, `${kind}:\n${victim.log}`).toBe(true);
    await until(`the donor knows of its success: ${kind}`, () => isPatched || donations() > donated);
    await until(`serves again: ${kind}`, () => /healed this member.*ready to serve/s.test(victim.log));
    await cluster.ready();
    const hasCopy = (await readdir(victim.dataDir)).some((name) => name.startsWith("damaged-"));
    if (!isPatched) expect(hasCopy, kind).toBe(kind !== "an empty disk");
    expect(await readdir(join(victim.dataDir, "member"))).not.toContain("healing");
  }

  await load.progress(100);
  await load.stop();
  await expectAcknowledged(cluster, load);
  await expectSameKeys(cluster);
  expect(await idsOf()).toEqual(ids);
  expect((await cluster.client().unary(rpcs.MaintenanceAlarm, {})).alarms).toEqual([]);
});
