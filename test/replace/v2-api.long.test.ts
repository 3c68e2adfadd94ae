import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { type MemberProcess, quorate } from "../support/cluster.ts";
import { etcdBinary, run } from "../support/etcdctl.ts";
import { startForTest } from "../support/fixtures.ts";
import { until } from "../support/until.ts";

test("clients of the v2 API stop no member, and their keys prevent the next adoption until they are gone", async () => {
  const cluster = await startForTest(2, ["--enable-v2"], [etcdBinary, quorate]);
  const [etcd, member] = [cluster.member(0), cluster.member(1)];
  const status = async (method: string, path: string) =>
    (await fetch(`http://${etcd.endpoint}${path}`, { method })).status;
  const lead = async (next: MemberProcess): Promise<void> => {
    const leader = await cluster.leader();
    const { header } = await cluster.client(next).put("key", "1");
    await cluster.client(leader).unary(rpcs.MaintenanceMoveLeader, { targetID: header?.memberId ?? 0n });
  };
  const check = async () => {
    await cluster.client(etcd).put("key", "2");
    await etcd.kill("SIGTERM");
    return await run(quorate, ["adopt", "--check", etcd.dataDir]);
  };

  await lead(etcd);
  expect(await status("GET", "/health")).toBe(200);
  expect(await status("GET", `/v2/keys/?quorum=true&waitIndex=${2n ** 63n}`)).toBe(200);
  expect(await status("POST", "/v2/keys/queue?value=1")).toBe(201);
  expect(await status("PUT", "/v2/keys/brief?value=1&ttl=1")).toBe(201);
  await member.logged("skipped a write of the v2 API");
  await until("the key expires", async () => (await status("GET", "/v2/keys/brief")) === 404);
  expect(await check()).toMatchObject({ code: 1, stdout: expect.stringContaining('They are "/v2/keys/queue/". ') });

  await cluster.start([etcd]);
  await lead(member);
  expect(await status("GET", "/health")).toBe(200);
  expect(await status("PUT", "/v2/keys/dropped?value=1")).toBe(500);
  expect(await status("DELETE", "/v2/keys/queue?recursive=true")).toBe(200);
  expect(await check()).toMatchObject({ code: 0 });
  expect(member.running).toBe(true);
  expect(await readFile(`${member.dataDir}/member/v2-writes.jsonl`, "utf8")).toContain('"/1/queue","value":"1"');
}, 400_000);
