import { expect, test } from "vitest";
import { ENTRY_NORMAL, type Entry } from "../../../../raft/types.ts";
import { newerClusterRefusal, refuseLowerVersion } from "../../../../src/server/datadir/etcd/etcd-version.ts";
import type { Command } from "../../../../src/server/state/command.ts";
import { encodeCommand } from "../../../../src/server/state/entry.ts";
import { configWith } from "../machine.ts";

const NO_DOWNGRADE = { enabled: false, targetVersion: "" };
const TO_3_5 = { enabled: true, targetVersion: "3.5.0" };

function entries(...commands: Command[]): Entry[] {
  return commands.map((command, i) => {
    const data = encodeCommand(command, BigInt(i + 1), 1_000);
    if (data === undefined) throw new Error("too long");
    return { index: i + 1, term: 1, type: ENTRY_NORMAL, data };
  });
}

test("--etcd-version cannot be below the cluster version, unless a downgrade to it is in progress", () => {
  const check = (chosen: string, version: string | undefined, downgrade = NO_DOWNGRADE, ...ahead: Command[]) =>
    refuseLowerVersion(configWith(`--etcd-version=${chosen}`), { version, downgrade }, entries(...ahead));
  for (const version of [undefined, "3.0.0", "3.5.0", "3.6.0"]) check("3.6", version);
  check("3.5", "3.6.0", TO_3_5);
  expect(() => check("3.5", "3.6.0")).toThrow(
    "--etcd-version=3.5 is below the version of the cluster, which is 3.6: start this member without this flag, or first " +
      "lower the version of the cluster with etcdctl downgrade enable 3.5",
  );
  expect(() => check("3.5", "3.7.0")).toThrow("etcdctl downgrade enable 3.6, one minor version at a time");
  expect(() => check("3.5", "3.7.0", { enabled: true, targetVersion: "3.6.0" })).toThrow("which is 3.7");
  refuseLowerVersion(configWith(), { version: "3.7.0", downgrade: NO_DOWNGRADE }, []);
});

test("the log may contain a downgrade that is not in the state store yet", () => {
  const config = configWith("--etcd-version=3.5");
  const cluster = { version: "3.6.0", downgrade: NO_DOWNGRADE };
  const put = {
    put: { key: "k", value: Buffer.alloc(0), lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false },
  };
  expect(() => refuseLowerVersion(config, cluster, entries(put))).toThrow("which is 3.6");
  refuseLowerVersion(config, cluster, entries(put, { downgradeInfoSet: { enabled: true, ver: "3.5.0" } }));
  refuseLowerVersion(config, cluster, entries({ clusterVersionSet: { ver: "3.5.0" } }, put));
});

test("the log may raise the version, or cancel the downgrade that the state store knows", () => {
  const config = configWith("--etcd-version=3.5");
  const raised = entries({ clusterVersionSet: { ver: "3.6.0" } });
  expect(() => refuseLowerVersion(config, { version: "3.5.0", downgrade: NO_DOWNGRADE }, raised)).toThrow(
    "which is 3.6",
  );
  const cancelled = entries({ downgradeInfoSet: { enabled: false, ver: "" } });
  expect(() => refuseLowerVersion(config, { version: "3.6.0", downgrade: TO_3_5 }, cancelled)).toThrow("which is 3.6");
});

test("the data of a newer cluster is refused", () => {
  expect(newerClusterRefusal({ version: "3.7.0", downgrade: NO_DOWNGRADE })).toBeUndefined();
  expect(newerClusterRefusal({ version: "3.8.0", downgrade: NO_DOWNGRADE })).toMatch("supports clusters up to 3.7");
});
