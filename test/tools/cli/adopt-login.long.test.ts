import { expect, test } from "vitest";
import { quorate } from "../../support/cluster.ts";
import { etcdBinary, etcdctl, run } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";

test("adopt --check logs in with --user, or else with ETCDCTL_USER", async () => {
  const three = await startForTest(3, [], etcdBinary);
  await etcdctl(three.endpoints, "user", "add", "root:secret");
  await etcdctl(three.endpoints, "auth", "enable");
  const stopped = three.member(1);
  await stopped.kill("SIGTERM");
  const words = ["adopt", "--check", stopped.dataDir, `--endpoints=${stopped.endpoint},${three.member(0).endpoint}`];
  const check = (ETCDCTL_USER: string, ...flags: string[]) =>
    run(quorate, [...words, ...flags], { env: { ETCDCTL_USER } });

  expect(await check("root:wrong")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("authentication failed"),
  });
  for (const { code, stdout } of [await check("root:secret"), await check("root:wrong", "--user=root:secret")]) {
    expect([code, stdout.match(/no hash +m\d/g)]).toEqual([0, ["no hash     m2"]]);
  }
}, 120_000);
