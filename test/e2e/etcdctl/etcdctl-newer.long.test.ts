/** The effects of the flags that etcdctl and etcdutl have got since 3.5. */
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { type Cluster, quorate, startCluster } from "../../support/cluster.ts";
import { CommandSession, etcdctl, newestEtcdBinary, patient, run } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { until } from "../../support/until.ts";
import { type Typed, typed } from "../../tools/cli/terminal.ts";

let etcd: Cluster;
beforeAll(async () => {
  etcd = await startCluster(1, [], newestEtcdBinary);
  for (const key of ["k/a", "k/b", "k/c", "k/a"]) await etcd.client().put(key, "value");
  // More than one response of a stream.
  for (let n = 0; n < 40; n++) await etcd.client().put(`many/${n}`, "x".repeat(100_000));
});
afterAll(() => etcd?.destroy());

async function expectSame(line: string, { endpoints } = etcd): Promise<Typed> {
  const words = [`--endpoints=${endpoints}`, ...patient, ...line.split(" ")];
  const errorIn = (text: string) => /^Error: .*/m.exec(text)?.[0];
  const { code, stdout, stderr } = await run(join(dirname(newestEtcdBinary), "etcdctl"), words);
  const ours = await typed(words, {}, "etcdctl");
  expect([ours.code, ours.out, errorIn(ours.err)]).toEqual([code, stdout, errorIn(stderr)]);
  return ours;
}

test.each([
  ["get k/ --prefix --min-create-rev=3", 0],
  ["get k/ --prefix --max-create-rev=3", 0],
  ["get k/ --prefix --min-mod-rev=4", 0],
  ["get k/ --prefix --max-mod-rev=4 --min-mod-rev=-1", 0],
  ["get k/ --prefix --min-mod-rev=4 --max-mod-rev=3", 4],
  ["get k/ --prefix --min-create-rev=4 --max-create-rev=3", 4],
  ["get many/ --prefix --stream --limit=35 -w json", 0],
  ["get none --stream -w json", 0],
  ["get k/ --prefix --stream --order=DESCEND", 1],
  ["get k/a --stream --rev=1_000", 1],
  ["get k/a --max-recv-bytes=100 --max-request-bytes=100", 0],
  ["get many/1 --max-recv-bytes=1000", 1],
  ["put refused value --max-request-bytes=10", 1],
  ["get k/a --max-recv-bytes=100 --max-request-bytes=101", 2],
  ["--prefix k/ --limit 0x2 get", 0],
  ["get k/a --dial-timeout=0 --keepalive-time=0 --keepalive-timeout=0 --help=false", 0],
  ["put other value --ignore-lease=false more", 0],
  ["endpoint hashkv -w json", 0],
])("%s", async (line, code) => {
  expect((await expectSame(line)).code).toBe(code);
});

test("endpoint status -w json", async () => {
  // etcd commits its file some time after a write, which changes the size. A defragmentation commits at once.
  await etcd.client().unary(rpcs.MaintenanceDefragment, {});
  expect((await expectSame("endpoint status -w json")).code).toBe(0);
});

test("--auth-jwt-token replaces the login", async () => {
  const own = await startForTest(1, ["--bcrypt-cost=4"]);
  for (const line of ["put a b", "user add root:secret", "auth enable"])
    await etcdctl(own.endpoints, ...line.split(" "));
  const { token } = await own.client().unary(rpcs.AuthAuthenticate, { name: "root", password: "secret" });
  expect((await expectSame(`get a --stream --auth-jwt-token=${token} --user=root:wrong`, own)).out).toBe("a\nb\n");
  expect((await expectSame("get a --auth-jwt-token=wrong --user=root:secret", own)).code).toBe(1);
});

test("make-mirror begins at --rev, and keeps to --max-txn-ops", async () => {
  const target = await startForTest(1, ["--max-txn-ops=2"]);
  await etcd.client().put("m/early", "1");
  const revision = ((await etcd.client().status()).header?.revision ?? 0) + 1;
  for (const key of ["m/first", "m/gone1", "m/gone2", "m/gone3"]) await etcd.client().put(key, "1");
  await etcdctl(etcd.endpoints, "del", "--prefix", "m/gone");
  await etcd.client().put("m/last", "1");
  const words = ["--prefix", "m/", "make-mirror", `--rev=${revision}`, "--max-txn-ops=2", ...target.endpoints];
  const mirror = new CommandSession(quorate, etcd.endpoints, words);
  onTestFinished(() => mirror.stop());
  const copied = () => etcdctl(target.endpoints, "get", "--prefix", "");
  await until("the last change is copied", async () => (await copied()).includes("last"));
  expect(await copied()).toBe("m/first\n1\nm/last\n1\n");
});

test.each([
  ["defrag", quorate, ""],
  ["hashkv", newestEtcdBinary, "member/snap/db"],
])("%s --timeout waits until the member has stopped", async (command, binary, file) => {
  const member = (await startForTest(1, [], binary)).member(0);
  const words = [command, join(member.dataDir, file)];
  const refused = { code: 1, err: expect.stringMatching(/waiting for .*is in use by/s) };
  expect(await typed(["--timeout", "200ms", ...words], {}, "etcdutl")).toMatchObject(refused);
  const said: string[] = [];
  const waiting = typed(["--timeout", "0", ...words], { err: (text) => void said.push(text) }, "etcdutl");
  await until("the command waits", () => said.length > 0);
  await member.kill("SIGTERM");
  expect((await waiting).code, said.join("")).toBe(0);
});
