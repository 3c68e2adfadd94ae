import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { type Cluster, type MemberProcess, quorate, startCluster } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { memberIdOf, outcomeOf } from "../../support/requests.ts";
import { until } from "../../support/until.ts";
import { health } from "../monitoring/health.ts";
import { changeValue, stateOf, tableOf } from "./damage.ts";

let cluster: Cluster;
afterEach(() => cluster?.destroy());

const CORRUPT = "15 etcdserver: corrupt cluster";

describe("N-13: a member whose store was damaged", () => {
  /** The first file in the folder with this ending that contains the bytes. */
  const fileWith = (folder: string, ending: string, bytes: Buffer): string | undefined => {
    const files = readdirSync(folder).filter((name) => name.endsWith(ending));
    return files.map((name) => join(folder, name)).find((path) => readFileSync(path).includes(bytes));
  };
  /** Writes a value and waits until every member has applied it. */
  async function putMarked(): Promise<{ readonly mark: Buffer; readonly value: Buffer }> {
    const mark = randomBytes(16);
    const value = Buffer.concat([mark, randomBytes(2_000)]);
    await cluster.client().put("damaged", "", { value });
    for (const each of cluster.clients) await each.get("damaged");
    return { mark, value };
  }

  test("with a flipped bit in a file, it does not start, and names the file; the repair in its error message works", async () => {
    cluster = await startCluster(3, ["--backend-batch-interval=20ms"]);
    const { mark, value } = await putMarked();
    const victim = await cluster.follower();
    const role = Buffer.from(mark.toString("hex"));
    for (const [folder, ending, part] of [
      [stateOf(victim), ".seg", mark],
      [tableOf(victim), ".log", role],
    ] as const) {
      // The damage must not be in the last batch of the table, which may be incomplete.
      if (ending === ".log") {
        await cluster.client(victim).unary(rpcs.AuthRoleAdd, { name: role.toString() });
        await until("the role is in the table", () => fileWith(folder, ending, part) !== undefined);
        await cluster.client(victim).put("later", "1");
      }
      await victim.kill("SIGTERM");
      const found = fileWith(folder, ending, part);
      if (found === undefined) throw new Error(`no ${ending} of ${victim.name} holds the value`);
      const bytes = readFileSync(found);
      const at = bytes.indexOf(part) + 5;
      bytes[at] = (bytes[at] as number) ^ 1;
      writeFileSync(found, bytes);
      expect(await victim.failToStart()).toMatch(
        /\d+\.(seg|log) has a wrong checksum at offset \d+\): it was not changed/,
      );
      expect(victim.log).toContain("quorate heal, with the flags of this member");
      const words = ["heal", ...victim.flags];
      expect((await run(quorate, words, { timeoutMs: 60_000 })).code).toBe(0);
      await cluster.start([victim]);
      expect((await cluster.client(victim).get("damaged", { serializable: true }))?.value).toEqual(value);
    }
  });

  test("with valid files, it is found by comparison, named, and refuses reads; the others serve reads", async () => {
    cluster = await startCluster(3, ["--corrupt-check-time=1s"]);
    const { mark, value } = await putMarked();
    const victim = await cluster.follower();
    const victimId = await memberIdOf(cluster.client(victim));
    await victim.kill("SIGTERM");
    await changeValue(victim, mark);
    await cluster.start([victim]);
    const others = cluster.others(victim);
    const alarm = { memberID: victimId, alarm: AlarmType.CORRUPT };
    const list = async () => (await cluster.client(others[0] as MemberProcess).unary(rpcs.MaintenanceAlarm, {})).alarms;
    await until("the alarm names it", async () => (await list()).length > 0);
    expect(await list()).toEqual([alarm]);
    const leader = await cluster.leader();
    await leader.logged(`"corrupt-member-id":"${victimId.toString(16)}"`);
    await victim.logged("it answers no reads");

    const broken = cluster.client(victim);
    for (const serializable of [false, true]) {
      expect(await outcomeOf(broken.range({ key: "damaged", serializable }))).toEqual(CORRUPT);
    }
    expect(await health(victim)).toEqual({ status: 503, body: '{"health":"false","reason":"ALARM CORRUPT"}' });
    expect((await broken.status()).errors).toEqual([`memberID:${victimId} alarm:CORRUPT `]);
    for (const member of others) {
      expect((await cluster.client(member).get("damaged"))?.value).toEqual(value);
      expect(await outcomeOf(cluster.client(member).put("a", "1"))).toEqual(CORRUPT);
    }
    // This is still so after a restart, until its state is replaced and the alarm is cleared.
    await cluster.restart([victim], "SIGTERM");
    expect(await outcomeOf(broken.range({ key: "a", serializable: true }))).toEqual(CORRUPT);
  });
});
