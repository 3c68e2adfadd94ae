import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import { createCluster, quorate } from "../../support/cluster.ts";
import { typed } from "../../tools/cli/terminal.ts";
import { continueBeforeFatalEntry, dyingBy } from "./fatal-entry.ts";

test("after two exceptions in one entry, a member names it, and its command continues before it", async () => {
  const cluster = await createCluster(1, ["--bcrypt-cost=4"], quorate, dyingBy("exception"));
  expect((await continueBeforeFatalEntry(cluster)).deaths).toBe(2);

  const member = cluster.member(0);
  const source = member.dataDir;
  const refuses = async (text: string, ...words: string[]) => {
    const target = `${cluster.directory}/refused`;
    expect(await typed(["restore", `--data-dir=${target}`, ...words])).toEqual({
      code: 1,
      out: "",
      err: expect.stringContaining(text),
    });
    expect(existsSync(target)).toBe(false);
  };
  await refuses("stop this member first", source, "--before-entry=3");
  await member.kill("SIGTERM");
  await refuses("has already applied entry 3", source, "--before-entry=3");
  await refuses("ends with entry", source, "--before-entry=1000");
  await refuses("not a whole number", source, "--before-entry=");
  await refuses("needs the URL of an archive", source, "--before-entry=3", "--to-revision=2");
  await refuses("needs the data directory", quorate, "--before-entry=3");
  await refuses("--source-wal-dir needs the data directory", quorate, "--source-wal-dir=wal");
});
