import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import type { Locator, Page } from "playwright-core";
import { expect, test } from "vitest";
import { AlarmRequestAlarmAction, AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { joinCluster, TOKEN } from "../../e2e/membership/join-cluster.ts";
import { type Cluster, MemberProcess, quorate } from "../../support/cluster.ts";
import { freePorts } from "../../support/ports.ts";
import { axe, describeConsole, PHONE, picture } from "./harness.ts";
import { button, click, eventually, shows } from "./pages.ts";
import { addUsers } from "./servers.ts";

const ODD_NAME = `<img src>'$(exit 1)"; \`x\` &ü`;

const rowOf = (page: Page, name: string): Locator =>
  page.getByRole("row").filter({ has: button(page, `Remove: ${name}`) });

async function begin(page: Page, name: string): Promise<Locator> {
  await click(page, name);
  return page.getByRole("dialog");
}

/** Returns the finished steps. */
async function finish(dialog: Locator, then = "Done"): Promise<string[]> {
  await button(dialog, then).or(dialog.getByRole("alert")).waitFor();
  expect(await dialog.getByRole("alert").allTextContents()).toEqual([]);
  const steps = await dialog.getByRole("log").getByRole("listitem").allTextContents();
  await click(dialog, then);
  return steps;
}

async function carryOut(dialog: Locator, action: string): Promise<string[]> {
  await click(dialog, action);
  return await finish(dialog);
}

async function describeMember(dialog: Locator, name: string): Promise<{ client: number; peer: number }> {
  const [client, peer] = (await freePorts(2)) as [number, number];
  await dialog.getByLabel("Name of the new member").fill(name);
  await dialog.getByLabel("Peer URL").fill(`http://127.0.0.1:${peer}`);
  await dialog.getByLabel("Client URL").fill(`http://127.0.0.1:${client}`);
  return { client, peer };
}

/** Gives the command of the page to a shell, as it is. */
async function startFrom(dialog: Locator, cluster: Cluster, name: string, ports: { client: number; peer: number }) {
  const command = await dialog.locator(".command code").textContent();
  const PATH = `${dirname(cluster.member(0).binary)}:${process.env.PATH}`;
  const member = new MemberProcess(
    name,
    "",
    ports.client,
    ports.peer,
    ["-c", `cd "$0" && exec ${command}`, cluster.directory],
    "bash",
    { PATH },
  );
  member.start();
  cluster.include(member);
  return member;
}

describeConsole("the page Cluster", (stage) => {
  const voters = async (): Promise<string[]> =>
    (await (await stage.client()).cluster.members())
      .map(({ name, isLearner }) => (isLearner ? `learner ${name}` : name))
      .sort();

  async function expectRemoved(member: MemberProcess): Promise<void> {
    const cluster = await stage.cluster();
    cluster.exclude(member);
    await member.kill();
    expect(await voters()).toEqual(cluster.members.map(({ name }) => name).sort());
  }

  async function backUp(page: Page, isOwnState = false): Promise<{ revision: number; totalKey: number }> {
    const dialog = await begin(page, "Back up…");
    await dialog.getByLabel("Accept an outdated state").setChecked(isOwnState);
    const [file] = await Promise.all([page.waitForEvent("download"), button(dialog, "Download the backup").click()]);
    expect(await finish(dialog)).toEqual([expect.stringContaining("its checksum is right")]);
    expect(file.suggestedFilename().replace(/\d{8}T\d{6}Z/, "TIME")).toBe(
      isOwnState ? "demo-TIME-unconfirmed.db" : "demo-TIME.db",
    );
    const [path, { directory }] = [await file.path(), await stage.cluster()];
    await promisify(execFile)(quorate, ["restore", path, `--data-dir=${join(directory, file.suggestedFilename())}`]);
    return JSON.parse((await promisify(execFile)(quorate, ["status", path, "--write-out=json"])).stdout);
  }

  test("shows members, and plots what clients do", async () => {
    const [cluster, client, page] = await Promise.all([stage.cluster(), stage.client(), stage.open("cluster")]);
    const program = cluster.member(0).binary === quorate ? "Quorate" : "etcd";
    const leaderRow = new RegExp(`leader${program} \\d[\\d.]+0 entries[\\d.]+ .?B of 2.1 GB`);
    await eventually(async () => rowOf(page, (await cluster.leader()).name).textContent()).toMatch(leaderRow);
    const figures = (table: string, row: string) => async (): Promise<number> => {
      const cells = page.getByRole("table", { name: table }).getByRole("row", { name: row }).getByRole("cell");
      return Number.parseFloat((await cells.allTextContents())[2] ?? "");
    };
    const writes = figures("Reads and written keys per second", "Writes");
    const until = Date.now() + (process.env.CONSOLE_PICTURES && program === "Quorate" ? 25_000 : 0);
    for (let round = 0; round < 2_000 && (Date.now() < until || !((await writes()) > 0)); round++) {
      const length = 12 + Math.round(8 * Math.sin(round / 40));
      const keys = Array.from({ length }, (_, at) => `/${["jobs", "config", "jobs"][at % 3]}/${at}`);
      await Promise.all(keys.flatMap((key) => [client.put(key, "v".repeat(100)), client.get(key), client.get(key)]));
    }
    expect(await writes()).toBeGreaterThan(0);
    expect(await figures("Reads and written keys per second", "Reads")()).toBeGreaterThan(0);
    await eventually(figures("Sync of the log", "m2")).toBeGreaterThan(0);
    await picture(page, "cluster");
    await shows(page, /^Since \d\d:\d\d:\d\d\./);
    await button(page, "Measure again").or(button(page, "Measure")).click();
    await shows(page.getByRole("table", { name: "Largest prefixes" }), "/jobs/");
    await axe(page);
    await page.emulateMedia({ colorScheme: "dark" });
    await page.setViewportSize(PHONE.viewport);
    await axe(page);
  });

  test("moves the leader, but not if the cluster has changed since the preview", async () => {
    const [cluster, client, page] = await Promise.all([stage.cluster(), stage.client(), stage.open("cluster")]);
    const [chosen, other] = (await cluster.followers()) as [MemberProcess, MemberProcess];
    const dialog = await begin(page, `Make leader: ${chosen.name}`);
    await shows(dialog, `from ${(await cluster.leader()).name} to ${chosen.name}`);
    await client.cluster.moveLeader((await client.cluster.members()).find(({ name }) => name === other.name)?.id ?? 0n);
    await cluster.leader();
    await click(dialog, "Move the leader");
    await shows(dialog, new RegExp(`Nothing was done.* ${other.name} \\(\\w+\\) is the leader`));
    expect(await cluster.leader()).toBe(other);
    await click(dialog, "Back to the preview");
    await shows(dialog, `from ${other.name} to ${chosen.name}`);
    await carryOut(dialog, "Move the leader");
    expect(await cluster.leader()).toBe(chosen);
  });

  test("compacts, defragments with the leader last, disarms alarms, and backs up", async () => {
    const [cluster, client, page] = await Promise.all([stage.cluster(), stage.client(), stage.open("cluster")]);
    for (const value of "abc") await client.put("/history", value);
    const leader = await cluster.leader();
    const api = cluster.client(leader);
    const { revision = 0, memberId: memberID = 0n } = (await api.status()).header ?? {};
    const alarm = { action: AlarmRequestAlarmAction.ACTIVATE, memberID, alarm: AlarmType.NOSPACE };
    await api.unary(rpcs.MaintenanceAlarm, alarm);

    const dialog = await begin(page, "Compact…");
    await dialog.getByLabel("Oldest revision").fill(String(revision + 1));
    await shows(dialog, `The newest revision is ${revision}.`);
    expect(await button(dialog, "Delete the history").isDisabled()).toBe(true);
    await dialog.getByLabel("Oldest revision").fill(String(revision - 1));
    await shows(dialog, "2 revisions will remain readable");
    await carryOut(dialog, "Delete the history");
    const read = (at: number) => api.get("/history", { revision: at });
    await expect(read(revision - 2)).rejects.toThrow("compacted");
    expect(Buffer.from((await read(revision - 1))?.value ?? []).toString()).toBe("b");

    await begin(page, "Defragment…");
    const steps = await carryOut(dialog, "Defragment");
    expect(steps.map((step) => step.startsWith(`Defragmented ${leader.name}`))).toEqual([false, false, true]);
    for (const { endpoint } of cluster.members) {
      const metrics = await (await fetch(`http://${endpoint}/metrics`)).text();
      expect(metrics).toMatch(/^grpc_server_handled_total\{(?=.*"OK")(?=.*"Defragment").*\} 1$/m);
    }

    await shows(page, `Active: the alarm NOSPACE of ${leader.name}`);
    await begin(page, "Disarm…");
    await carryOut(dialog, "Disarm");
    expect(await client.cluster.alarms()).toEqual([]);
    await client.put("/history", "d");
    expect((await backUp(page)).revision).toBe(revision + 1);
  });

  test("adds a member with markup in its name after a cancel, promotes it, and removes the leader", async () => {
    const [cluster, page] = await Promise.all([stage.cluster(), stage.open("cluster")]);
    const dialog = await begin(page, "Add a member…");
    const ports = await describeMember(dialog, "m1");
    await shows(dialog, "A member is already called m1");
    await dialog.getByLabel("Name of the new member").fill("m4");
    await shows(dialog, "2 of 3 voters will be needed");
    await axe(page);
    await click(dialog, "Add as a learner");
    await dialog.locator(".command").waitFor();
    await axe(page);
    await picture(page, "cluster-add");
    await page.keyboard.press("Escape");
    await shows(dialog, "m4 stays in the list of members");
    await click(dialog, "Close");
    expect(await voters()).toEqual(["learner ", "m1", "m2", "m3"]);

    await page.getByRole("button", { name: "Start: member" }).click();
    await dialog.getByLabel("Name of the new member").fill(ODD_NAME);
    await dialog.getByLabel("Client URL").fill(`http://127.0.0.1:${ports.client}`);
    await dialog.getByLabel("Data directory").fill(join(cluster.directory, "it's $1"));
    await click(dialog, "Continue");
    await startFrom(dialog, cluster, ODD_NAME, ports);
    await finish(dialog, "Promote…");
    await shows(dialog, "3 of 4 voters will be needed");
    await carryOut(dialog, "Promote");
    expect(await voters()).toEqual([ODD_NAME, "m1", "m2", "m3"]);
    await shows(rowOf(page, ODD_NAME), ODD_NAME);
    expect(await page.locator("main img").count()).toBe(0);

    const leader = await cluster.leader();
    await begin(page, `Remove: ${leader.name}`);
    await shows(dialog, "2 of 3 remaining voters will be needed");
    expect(await carryOut(dialog, "Remove")).toEqual(
      ["is the leader", "Removed"].map((text) => expect.stringContaining(text)),
    );
    await expectRemoved(leader);
  });

  stage.testOnce("adds a member to a cluster with --join, where it promotes itself", async () => {
    const { cluster, start, startThree, voters } = await joinCluster();
    const [first, second] = await startThree();
    await writeFile(join(cluster.directory, "join-token"), TOKEN);
    const page = await stage.open("cluster", { at: await stage.console([], cluster.endpoints) });
    const dialog = await begin(page, "Add a member…");
    const ports = await describeMember(dialog, "m4");
    await shows(dialog, "Wait until m4 has promoted itself");
    await click(dialog, "Add as a learner");
    await shows(dialog, "--join-token-file");
    await picture(page, "cluster-join");
    await startFrom(dialog, cluster, "m4", ports);
    expect(await finish(dialog)).toContain("m4 has a vote.");
    expect(await voters(first)).toBe("m1,m2,m3,m4");

    // When the members differ, the command has --initial-cluster.
    await second.kill();
    cluster.exclude(second);
    await start(2, [`--join=http://127.0.0.1:${first.peerPort}`]).ready();
    await shows(page, "4 of 4 voters work");
    await begin(page, "Add a member…");
    const further = await describeMember(dialog, "m5");
    await click(dialog, "Add as a learner");
    await shows(dialog, "cannot tell whether");
    await startFrom(dialog, cluster, "m5", further);
    await finish(dialog, "Promote…");
    await carryOut(dialog, "Promote");
    expect(await voters(first)).toBe("m1,m2,m3,m4,m5");
  });

  test("replaces a running member by adding first, and a lost one by removing first", async () => {
    const [cluster, page] = await Promise.all([stage.cluster(), stage.open("cluster")]);
    const verbs = (steps: string[]) => steps.flatMap((step) => /Added|Removed|vote/.exec(step) ?? []);
    const dialog = await begin(page, `Replace: ${ODD_NAME}`);
    const ports = await describeMember(dialog, ODD_NAME);
    await shows(dialog, "still runs");
    await dialog.getByLabel("Name of the new member").fill("m5");
    await dialog.getByLabel("Data directory").fill(join(cluster.directory, "m5"));
    await click(dialog, "Replace");
    const lost = await startFrom(dialog, cluster, "m5", ports);
    expect(verbs(await finish(dialog))).toEqual(["Added", "vote", "Removed"]);
    await expectRemoved(cluster.members.find(({ name }) => name === ODD_NAME) as MemberProcess);

    if ((await cluster.leader()) === lost) await lost.kill("SIGTERM");
    else await lost.kill();
    cluster.exclude(lost);
    await cluster.leader();
    await shows(rowOf(page, "m5"), "no answer");
    await begin(page, `Remove: ${cluster.member(0).name}`);
    await shows(dialog, "would lose quorum: 2 of 2 remaining voters will be needed");
    expect(await button(dialog, "Remove").isDisabled()).toBe(true);
    await click(dialog, "Cancel");

    await begin(page, "Replace: m5");
    await dialog.getByLabel("Data directory").fill(join(cluster.directory, "m5-new"));
    await click(dialog, "Replace");
    await startFrom(dialog, cluster, "m5", ports);
    expect(verbs(await finish(dialog))).toEqual(["Removed", "Added", "vote"]);
    expect(await voters()).toEqual(cluster.members.map(({ name }) => name).sort());
  });

  test("shows the members to a user who is not root, and says who may change them", async () => {
    const [cluster, client] = await Promise.all([stage.cluster(), stage.client()]);
    const api = cluster.client(cluster.member(0));
    await addUsers(client, "root", "reader");
    await client.access.enable();
    const at = await stage.console(["--user=reader:pw"]);
    const page = await stage.open("cluster", { at });
    await shows(page, "3 of 3 voters work");
    await shows(await begin(page, "Remove: m5"), "This needs a user with the role root");
    const { token } = await api.unary(rpcs.AuthAuthenticate, { name: "root", password: "pw" });
    await api.unary(rpcs.AuthAuthDisable, {}, { metadata: { token } });
  });

  test("backs up without a majority, and offers no change of the members", async () => {
    const [cluster, page] = await Promise.all([stage.cluster(), stage.open("cluster")]);
    await shows(page, "3 of 3 voters work");
    await Promise.all(cluster.members.slice(1).map((member) => member.kill()));
    await shows(page, "No leader answers");
    await shows(page, "0 of 3 voters work");
    await shows(page, "A leader needs a majority: 1 of 3 voters answer, and 2 are needed");
    expect(await button(page, /^(Add|Replace|Remove)/).count()).toBe(0);
    await picture(page, "cluster-no-majority");
    const dialog = await begin(page, "Compact…");
    await shows(dialog, "1 of 3 voters answer, and 2 are needed");
    await click(dialog, "Cancel");
    await axe(page);
    expect((await backUp(page, true)).revision).toBeGreaterThan(3);
  });
});
