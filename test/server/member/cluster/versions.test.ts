import { expect, test } from "vitest";
import { versionsJson, versionsOf } from "../../../../src/server/member/cluster/versions.ts";

const NONE = { enabled: false, targetVersion: "" };

test.each([
  // cluster, --etcd-version, reported
  [undefined, undefined, "3.6.14"],
  ["3.0.0", undefined, "3.6.14"],
  ["3.5.0", undefined, "3.5.30"],
  ["3.6.0", undefined, "3.6.14"],
  ["3.7.0", undefined, "3.7.4"],
  [undefined, "3.5", "3.5.30"],
  ["3.0.0", "3.5", "3.5.30"],
  ["3.5.0", "3.6", "3.6.14"],
  // A downgrade to 3.5 has started, and the cluster version is not lowered yet.
  ["3.6.0", "3.5", "3.6.14"],
])("in a cluster of version %s, a member with --etcd-version=%s reports %s", (version, chosen, reported) => {
  expect(versionsOf({ version, downgrade: NONE }, chosen).server).toBe(reported);
});

test("the storage version is that of the cluster, and absent in 3.5", () => {
  const json = (version: string | undefined, chosen?: string) =>
    versionsJson(versionsOf({ version, downgrade: NONE }, chosen));
  expect(json(undefined)).toEqual({ etcdserver: "3.6.14", etcdcluster: "not_decided", storage: "unknown" });
  expect(json("3.5.0")).toEqual({ etcdserver: "3.5.30", etcdcluster: "3.5.0" });
  expect(json("3.5.0", "3.6")).toEqual({ etcdserver: "3.6.14", etcdcluster: "3.5.0", storage: "3.5.0" });
  expect(json("3.7.0")).toEqual({ etcdserver: "3.7.4", etcdcluster: "3.7.0", storage: "3.7.0" });
});

test.each([
  // cluster, target, --etcd-version, reported, storage
  ["3.6.0", "3.5.0", undefined, "3.6.14", "3.6.0"],
  ["3.5.0", "3.5.0", undefined, "3.6.14", "3.5.0"],
  ["3.5.0", "3.5.0", "3.6", "3.6.14", "3.5.0"],
  ["3.6.0", "3.5.0", "3.5", "3.6.14", "3.6.0"],
  ["3.5.0", "3.5.0", "3.5", "3.5.30", undefined],
  ["3.6.0", "3.6.0", undefined, "3.7.4", "3.6.0"],
  ["3.7.0", "3.7.0", undefined, "3.7.4", "3.7.0"],
  ["3.5.0", "3.4.0", undefined, "3.5.30", undefined],
])(
  "N-15: in a cluster of version %s with a downgrade to %s, a member with --etcd-version=%s reports %s",
  (version, targetVersion, chosen, server, storage) => {
    const downgrade = { enabled: true, targetVersion };
    expect(versionsOf({ version, downgrade }, chosen)).toEqual({ server, cluster: version, storage });
  },
);
