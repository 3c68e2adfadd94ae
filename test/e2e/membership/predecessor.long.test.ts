import { cp } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { type Cluster, MemberProcess } from "../../support/cluster.ts";
import { startForTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";

let cluster: Cluster;
let first: MemberProcess;
beforeEach(async () => {
  cluster = await startForTest(1);
  first = cluster.member(0);
});

/** A further process of the member, at other addresses. */
async function started(dataDir = first.dataDir): Promise<MemberProcess> {
  const [client, peer] = (await freePorts(2)) as [number, number];
  const member = new MemberProcess("next", dataDir, client, peer, [
    ...first.flags,
    `--data-dir=${dataDir}`,
    `--listen-client-urls=http://127.0.0.1:${client}`,
    `--advertise-client-urls=http://127.0.0.1:${client}`,
    `--listen-peer-urls=http://127.0.0.1:${peer}`,
  ]);
  member.start();
  cluster.include(member);
  return member;
}

test("a member waits for the process that still uses its data, and continues with all of it", async () => {
  const next = await started();
  await next.logged("another process uses the data directory; waiting for its end");
  await cluster.client(first).put("last", "words");
  await first.kill("SIGTERM");
  await cluster.ready([next]);
  expect(String((await cluster.client(next).get("last"))?.value)).toBe("words");
});

test("it ends while it waits when it is told to", async () => {
  const next = await started();
  await next.logged("waiting for its end");
  expect(await next.kill("SIGTERM")).toEqual({ code: null, signal: "SIGTERM" });
});

test("it does not wait if it has an address of that process, or a copy of its directory", async () => {
  expect(await first.variant([]).failToStart()).toContain(`process ${first.pid} holds the lock`);
  await cluster.client(first).put("still", "serving");

  const copy = join(cluster.directory, "copy");
  await cp(first.dataDir, copy, { recursive: true });
  const other = await started(copy);
  expect((await other.exited()).code).toBe(1);
  expect(other.log).toContain("if this directory is a copy of that one");
});
