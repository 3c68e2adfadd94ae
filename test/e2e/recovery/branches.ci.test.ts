/** A member is rolled back while another one is down, so that a term is used twice. */
import { cp, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { OTHER_BRANCH } from "../../../src/api/data-lost.ts";
import { createCluster, type MemberProcess, quorate } from "../../support/cluster.ts";
import { patient, run } from "../../support/etcdctl.ts";
import { start } from "../../tools/doctor/visit.ts";

test("a member that starts with another branch than its peers withdraws, and saves writes that were only in its log", async (context) => {
  const cluster = await start(context, await createCluster(3, ["--backend-batch-interval=1h"]));
  const former = await cluster.leader();
  const [odd, rollBack] = cluster.others(former) as [MemberProcess, MemberProcess];
  const copy = join(cluster.directory, "copy");
  await Promise.all([former.kill(), rollBack.kill()]);
  await cp(rollBack.dataDir, copy, { recursive: true });
  await cluster.start([rollBack]);
  await cluster.client(odd).put("first-branch", "1");
  await cluster.killSynced(odd);
  await rollBack.kill();
  await rm(rollBack.dataDir, { recursive: true });
  await rename(copy, rollBack.dataDir);
  await cluster.start([former, rollBack]);
  for (let i = 0; i < 6; i++) await cluster.client(former).put("second-branch", "1");

  odd.start();
  await odd.logged("this member withdraws");
  const command = (...words: string[]) => run(quorate, [...words, `--endpoints=${odd.endpoint}`, ...patient]);
  expect((await command("get", "first-branch")).stderr).toContain(OTHER_BRANCH.message);
  const file = join(cluster.directory, "branch.db");
  expect(await command("snapshot", "save", file, "--consistency=s")).toMatchObject({ code: 0 });
  expect(new Set((await readFile(file, "latin1")).match(/(first|second)-branch/g))).toEqual(new Set(["first-branch"]));
  expect(await (await fetch(`http://${odd.endpoint}/metrics`)).text()).toContain("quorate_data_directory_lost 0");
});
