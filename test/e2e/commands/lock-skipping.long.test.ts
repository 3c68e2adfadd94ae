/** `lock` skips a job with --wait and --once-per, for a user who may use only one prefix. */
import { beforeAll, expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { LossyRelay } from "../../tools/console/lossy-relay.ts";
import { addUsers, describePrograms, oneMember } from "../../tools/console/servers.ts";

const PATIENT = { timeout: 60_000 };
const SKIPPED = { code: 75, stdout: "", stderr: "" };
const RAN = { code: 0, stdout: "ran\n", stderr: "" };

describePrograms("a job on one machine", (binary) => {
  const site = oneMember(binary);
  const env = () => ({
    ETCDCTL_ENDPOINTS: site.member.endpoint,
    ETCDCTL_USER: "app:pw",
    ETCDCTL_DIAL_TIMEOUT: "60s",
    ETCDCTL_COMMAND_TIMEOUT: "60s",
  });
  const lock = (...words: string[]) => run(quorate, ["lock", "--ttl=600", ...words], { env: env() });
  const count = (prefix: string) => site.client.count({ prefix });
  const leases = async () => (await site.connection.call(rpcs.LeaseLeaseLeases, {})).leases.length;

  beforeAll(async () => {
    await addUsers(site.client, "root", "app");
    await site.client.access.allow("app", { level: "readwrite", range: { prefix: "/app/" } });
    await site.client.access.enable();
  });

  test("a held lock skips the job, and leaves no key, lease or claim", async () => {
    await using _ = await site.client.lock("/app/held");
    for (const limit of ["--wait=0", "--wait=1ms", "--wait=500ms", "--once-per=1h"]) {
      expect(await lock(limit, "/app/held", "echo", "ran")).toMatchObject(SKIPPED);
      expect([await count("/app/held"), await leases()]).toEqual([1, 1]);
    }
  });

  test("the job runs if the lock is free, or is released in time", async () => {
    expect(await lock("--wait=1ms", "/app/free", "echo", "ran")).toMatchObject(RAN);
    const held = await site.client.lock("/app/free");
    const waiting = lock("--wait=1h", "/app/free", "echo", "ran");
    await expect.poll(() => count("/app/free/"), PATIENT).toBe(2);
    await held.release();
    expect(await waiting).toMatchObject(RAN);
  });

  test("three machines run the job once, and the next period has its own run", async () => {
    const job = (period: string) => lock(`--once-per=${period}`, "/app/report", "echo", "ran");
    const results = await Promise.all([job("24h"), job("24h"), job("24h")]);
    expect(results.sort((a, b) => Number(a.code) - Number(b.code))).toMatchObject([RAN, SKIPPED, SKIPPED]);
    expect(await job("24h")).toMatchObject(SKIPPED);
    await expect.poll(() => job("1s"), PATIENT).toMatchObject(RAN);
    expect([await count("/app/report"), await leases()]).toEqual([1, 0]);
  });

  test("a job that fails keeps its exit code and its period", async () => {
    const job = () => lock("--once-per=1h", "/app/failing", "sh", "-c", "exit 7");
    expect([(await job()).code, (await job()).code]).toEqual([7, 75]);
  });

  test("the time limit does not end a running job", async () => {
    const words = ["lock", "--wait=0", "--command-timeout=3s", "/app/long", "sh", "-c", "sleep 4; echo ran"];
    expect(await run(quorate, words, { env: env() })).toMatchObject(RAN);
  });

  test("a denial and a foreign key are errors", async () => {
    await site.client.put("/app/foreign.runs", "data");
    expect(await lock("--once-per=1h", "/app/foreign", "true")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("no record"),
    });
    expect(await lock("--wait=0", "/other", "true")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("permission denied"),
    });
  });

  test("an outage during the wait is an error", async () => {
    await using _ = await site.client.lock("/app/outage");
    const relay = await LossyRelay.start([Number(site.member.endpoint.split(":")[1])]);
    const flags = [`--endpoints=${relay.endpoints}`, "--command-timeout=3s", "--wait=4s"];
    const waiting = lock(...flags, "/app/outage", "echo", "ran");
    await expect.poll(() => count("/app/outage/"), PATIENT).toBe(2);
    relay.hang();
    expect(await waiting).toMatchObject({
      code: 1,
      stdout: "",
      stderr: expect.stringContaining("not answered in time"),
    });
  });
});

test.each([
  [["--wait=", "job", "true"], "give a value"],
  [["--once-per", "", "job", "true"], "give a value"],
  [["--once-per", "job", "true"], "invalid duration"],
  [["--wait=-1s", "job", "true"], "from 0 to"],
  [["--once-per=0", "job", "true"], "from 1s to"],
  [["--once-per=1h", "job"], "needs a program"],
])("lock %j is refused", async (words, reason) => {
  const { code, stderr } = await run(quorate, ["lock", ...words]);
  expect([1, 128]).toContain(code);
  expect(stderr).toContain(reason);
});
