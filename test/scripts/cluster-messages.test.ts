import { expect, test } from "vitest";
import { failedMessage, portsTakenMessage } from "../../scripts/cluster/cluster-messages.ts";
import { type ClusterPlan, type MemberPlan, planCluster } from "../../scripts/cluster/cluster-plan.ts";

const STYLE = { bold: (text: string) => text, alert: (text: string) => `!${text}!` };
const cluster = planCluster(["--data-dir", "dir"]) as ClusterPlan;
const member = cluster.members[1] as MemberPlan;

test.each([
  [
    { code: 1, signal: null, error: "IO error: dir/quorate2/member/state/3.log: No space left on device" },
    "!quorate2 stopped: IO error: dir/quorate2/member/state/3.log: No space left on device!\n" +
      "The disk is full. Free some space, then restart the cluster.",
  ],
  [
    { code: 1, signal: null, error: "listen EADDRINUSE: address already in use 127.0.0.1:22379" },
    "!quorate2 stopped: listen EADDRINUSE: address already in use 127.0.0.1:22379!\n" +
      "Stop the program that uses this port, then restart the cluster.",
  ],
  [
    { code: null, signal: "SIGABRT", error: "" } as const,
    "!quorate2 crashed (SIGABRT)!\nSee dir/quorate2.log, and docs/repair.md.",
  ],
])("the end of a member is explained with what to do: %o", (end, message) => {
  expect(failedMessage(member, end, STYLE)).toBe(message);
});

test("for ports in use, a command for other ports and another directory is shown", () => {
  const command = portsTakenMessage(cluster, [2379]).split("npm start -- ")[1] ?? "";
  const other = planCluster(command.split(" ")) as ClusterPlan;
  expect(other.members.map(({ clientPort }) => clientPort)).toEqual([2479, 22479, 32479]);
  expect(other.dataDir).toBe("dir-2479");
});
