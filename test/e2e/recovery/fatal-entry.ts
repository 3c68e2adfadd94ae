/** Members die of one entry, name it, and continue before it with the command from their log. */
import { readdirSync } from "node:fs";
import { expect, onTestFinished } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { type Cluster, type MemberProcess, quorate, startAll } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { compactAll, enableAuth, PATIENCE } from "../../support/requests.ts";
import { readiness } from "../membership/join-cluster.ts";

const REPORT = "keeps dying while it applies one log entry";

export const dyingBy = (DEATH: "exception" | "heap" | "kill") => ({
  DEATH,
  NODE_OPTIONS: `--import=${new URL("../../support/fatal-role.mjs", import.meta.url).href}`,
});

/** The names of the files of the store and the log. */
const dataFilesIn = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /\/(state|wal)(\/|$)/.test(entry.parentPath))
    .map(({ name }) => name);

/** Returns the number of deaths before the report, and the revision of the first write after the restore. */
export async function continueBeforeFatalEntry(cluster: Cluster): Promise<{ deaths: number; revision: number }> {
  onTestFinished(() => cluster.destroy());
  const client = (await startAll(cluster)).client();
  await enableAuth(client);
  await client.login("root", "secret");
  for (const value of ["1", "2"]) await client.put("k", value);
  await compactAll(client, false);
  await client.put("k", "last");
  await expect(client.unary(rpcs.AuthRoleAdd, { name: "fatal" }, PATIENCE)).rejects.toThrow();

  const { reporter, deaths } = await restartUntilReport(cluster);
  await Promise.all(cluster.members.map((member) => member.kill()));
  const report = JSON.parse(reporter.log.split("\n").find((line) => line.includes(REPORT)) ?? "");
  expect(report).toMatchObject({ level: "error", "entry-kind": "authRoleAdd", user: "root", deaths: 2 });
  const { "entry-index": index, "entry-bytes": bytes } = report;
  const files = dataFilesIn(`${reporter.dataDir}/member`);
  expect(files).not.toEqual([]);
  const result = await run(quorate, String(report.command).split(" ").slice(1));
  expect(result).toMatchObject({
    code: 0,
    stderr: expect.stringContaining(`entry ${index}: authRoleAdd, ${bytes} bytes, user root`),
  });
  const formerData = /the former data is in (\S+)\. /.exec(result.stderr)?.[1] ?? "";
  expect(dataFilesIn(formerData)).toEqual(expect.arrayContaining(files));
  const raised = Number(/bumping latest revision: 4 \+ \d+ = (\d+)/.exec(result.stderr)?.[1]);
  expect(raised).toBeGreaterThan(1e9);
  reporter.start();
  await reporter.ready();
  for (const member of cluster.members.filter((other) => other !== reporter)) {
    const healed = await run(quorate, ["heal", ...member.flags, "--discard-own-data", "--user=root:secret"]);
    expect(healed.code, healed.stderr).toBe(0);
    member.start();
    await member.ready();
    await readiness(member, /^ok/);
  }
  for (const each of cluster.clients) {
    await each.login("root", "secret");
    expect(await each.text("k")).toBe("last");
    expect((await each.unary(rpcs.AuthRoleList, {})).roles).toEqual([]);
  }
  expect((await cluster.client().put("k", "new")).header?.revision).toBe(raised + 1);
  return { deaths, revision: raised + 1 };
}

async function restartUntilReport({ members }: Cluster): Promise<{ reporter: MemberProcess; deaths: number }> {
  for (let deaths = 0; deaths < 20; deaths++) {
    const dead = await Promise.race(members.map((member) => member.exited().then(() => member)));
    if (dead.log.includes(REPORT)) return { reporter: dead, deaths };
    dead.start();
  }
  throw new Error("no member has reported the entry");
}
