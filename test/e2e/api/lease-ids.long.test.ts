import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type Cluster, quorate, startCluster } from "../../support/cluster.ts";
import { CommandSession, patient, run } from "../../support/etcdctl.ts";
import { typed } from "../../tools/cli/terminal.ts";

let cluster: Cluster;
beforeAll(async () => {
  cluster = await startCluster(1);
});
afterAll(() => cluster?.destroy());

const flags = (): string[] => [`--endpoints=${cluster.endpoints}`, ...patient];
const ctl = (line: string) => typed([...line.split(" "), ...flags()]);
const shell = (script: string) =>
  run("sh", ["-ec", `etcdctl() { "${quorate}" ${flags().join(" ")} "$@"; }\n${script}`]);

async function grant(id: bigint): Promise<void> {
  const url = `http://${cluster.member(0).endpoint.replace("http://", "")}/v3/lease/grant`;
  expect((await fetch(url, { method: "POST", body: `{"ID":"${id}","TTL":600}` })).status).toBe(200);
}

test("the id that jq takes from the JSON works in put, txn and keep-alive", async () => {
  const { stdout, stderr } = await shell(`
    ID=$(etcdctl lease grant 600 --output=json | jq -r .ID)
    echo $ID
    etcdctl put a --lease=$ID 1
    printf 'lease("a") = "%s"\\n\\nput b 2 --lease=%s\\n\\n\\n' $ID $ID | etcdctl txn`);
  const [id = "", ...results] = stdout.trim().split(/\s+/);
  expect([results, stderr]).toEqual([["OK", "SUCCESS", "OK"], ""]);
  const keepAlive = new CommandSession(quorate, cluster.endpoints, ["lease", "keep-alive", id]);
  onTestFinished(() => keepAlive.stop());
  await keepAlive.until(`${BigInt(id).toString(16)} keepalived with TTL(600)`);
  expect(JSON.parse((await ctl(`--output json lease timetolive ${id} --keys`)).out).keys).toHaveLength(2);
});

test("an id is decimal only if just that lease exists", async () => {
  await Promise.all([grant(0x20n), grant(20n)]);
  expect((await ctl("lease revoke 20")).out).toBe("lease 0000000000000020 revoked\n");
  expect((await ctl("lease revoke 0000000000000020")).err).toContain("lease not found");
  expect((await ctl("lease revoke 20")).out).toBe("lease 0000000000000014 revoked\n");
  expect((await ctl("lease timetolive 20")).out).toBe("lease 0000000000000020 already expired\n");
});

test("a large id is accepted unless it looks rounded", async () => {
  for (const id of [9007199254740991n, 7587869000000000001n]) {
    await grant(id);
    expect((await ctl(`lease revoke ${id}`)).out).toContain(`${id.toString(16)} revoked`);
  }
  await grant(7587869000000000000n);
  expect(await ctl("lease revoke 7587869000000000000")).toMatchObject({
    code: 128,
    err: expect.stringContaining("jq 1.6"),
  });
  expect(await ctl("lease keep-alive 99999999999999999999")).toMatchObject({ code: 128 });
});
