import { renameSync } from "node:fs";
import { expect, test } from "vitest";
import { quorate } from "../../support/cluster.ts";
import { patient } from "../../support/etcdctl.ts";
import { createForTest } from "../../support/fixtures.ts";
import { extractRecording } from "../../support/released-data.ts";
import { succeed } from "../backup/data-moves.ts";

/** The password of root in the recording. */
const PASSWORD = "a-password-of-this-test";

test("recover takes the writes of a promoted site that 0.6.0 has stopped, and keeps those of production", {
  timeout: 400_000,
}, async () => {
  const cluster = await createForTest(1, ["--name=a1"]);
  const directory = extractRecording("34bf4af3", "failover", cluster.directory);
  renameSync(`${directory}/a1`, cluster.member(0).dataDir);
  await cluster.start();
  await cluster.client().login("root", PASSWORD);
  const access = [`--endpoints=${cluster.endpoints}`, `--user=root:${PASSWORD}`, ...patient];
  const { stdout: output } = await succeed(quorate, "recover", `${directory}/b1.db`, "--all", "--yes", ...access);

  expect(output).toContain("1 key to add, 1 to change, 1 to delete.");
  expect(output).toContain("Left out: 2 keys with a conflict");
  expect(output).not.toContain("has also changed users");
  const expected = {
    "a-adds": "a1",
    "a-changes": "a1",
    "a-deletes": undefined,
    "b-adds": "b1",
    "b-changes": "b1",
    "b-deletes": undefined,
    "both-add-a-deletes": undefined,
    "both-change": "a1",
  };
  for (const [key, value] of Object.entries(expected)) expect(await cluster.client().text(key), key).toBe(value);
});
