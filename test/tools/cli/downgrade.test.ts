/** The expected texts and exit codes are those of etcdctl 3.7.4. */
import { expect, test } from "vitest";
import { startForTest } from "../../support/fixtures.ts";
import { failed, typed } from "./terminal.ts";

test("N-15: downgrade validates, enables and cancels", async () => {
  const cluster = await startForTest(1, ["--etcd-version=3.7"]);
  const flags = [`--endpoints=${cluster.endpoints.join()}`, "--dial-timeout=60s", "--command-timeout=60s"];
  const downgrade = (...words: string[]) => typed(["downgrade", ...words, ...flags]);
  const status = async () => (await cluster.client(await cluster.leader()).status()).downgradeInfo;
  // The leader lowers the cluster version in the background.
  const success = (step: string) => ({
    code: 0,
    out: expect.stringMatching(`^Downgrade ${step} success, cluster version 3\\.[67]\n$`),
    err: "",
  });

  await expect.poll(() => downgrade("validate", "3.6"), { timeout: 30_000 }).toEqual(success("validate"));
  expect(JSON.parse((await downgrade("validate", "3.6", "-w=json")).out)).toMatchObject({ version: "3.7" });
  expect(await downgrade("validate", "3.6", "-w=fields")).toEqual(failed("fields not supported as output format", 4));
  for (const step of ["validate", "enable"]) {
    expect(await downgrade(step)).toEqual(failed("TARGET_VERSION not provided", 128));
    expect(await downgrade(step, "")).toEqual(failed("target version not provided", 128));
    expect(await downgrade(step, "3.6", "3.5")).toEqual(failed("too many arguments", 128));
    expect(await downgrade(step, "x")).toEqual(failed("etcdserver: wrong downgrade target version format"));
    expect(await downgrade(step, "3.5")).toEqual(failed("etcdserver: invalid downgrade target version"));
  }
  expect(await status()).toMatchObject({ enabled: false });

  expect(await downgrade("enable", "3.6")).toEqual(success("enable"));
  expect(await status()).toMatchObject({ enabled: true, targetVersion: "3.6.0" });
  expect(await downgrade("cancel")).toEqual(success("cancel"));
  expect(await status()).toMatchObject({ enabled: false });
}, 90_000);
