/** The life of one cluster, by the commands of the manual. Each test continues where the previous one ended. */
import { mkdirSync, readdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { AlarmRequestAlarmAction, AlarmType } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { readiness } from "../e2e/membership/join-cluster.ts";
import { type MemberProcess, root } from "../support/cluster.ts";
import { typeSession } from "../support/example-session.ts";
import { until } from "../support/until.ts";
import { block, commandsOf, runRecorded, testThatBlocksRan } from "./blocks.ts";
import { expectEqualHashes, flagsOf, Terminal } from "./terminal.ts";

const PATIENT = { timeout: 60_000, interval: 200 };

let terminal: Terminal;
let first: MemberProcess;
let others: MemberProcess[];

beforeAll(async () => {
  terminal = await Terminal.open();
  [first, ...others] = (await terminal.serveThree("quorate")) as [MemberProcess, ...MemberProcess[]];
});
afterAll(() => terminal.cluster.destroy());

async function expectGreetingAt(member: MemberProcess): Promise<void> {
  await terminal.cluster.ready([member]);
  expect(await terminal.cluster.client(member).text("greeting")).toBe("hello");
}

function useSettings(flags: string): void {
  terminal.write("/etc/quorate.yaml", flags.replaceAll(/--([\w-]+)=(\S+) ?/g, "$1: $2\n"));
}

/** The manual says to repeat a change that is refused because a member has only just connected. */
async function changeMembers(text: string): Promise<void> {
  for (const command of commandsOf(text)) {
    await until(command, async () => {
      try {
        return /added to|removed from/.test(await terminal.type(command));
      } catch (error) {
        if (String(error).includes("unhealthy cluster")) return false;
        throw error;
      }
    });
  }
}

test("README: a put and a get print what the page shows", async () => {
  const text = block("bin/quorate put greeting hello");
  expect(await terminal.type(text)).toBe(
    text
      .match(/(?<=^# ).*/gm)
      ?.join("\n")
      .concat("\n"),
  );
});

test("README: the library", async () => {
  mkdirSync(terminal.path("node_modules"));
  symlinkSync(root, terminal.path("node_modules/quorate"));
  terminal.write("theme.mjs", block("// dark", "js"));
  expect(await terminal.type("node theme.mjs")).toBe("dark\n");
});

test("the examples of the command line", async () => {
  await typeSession(
    block("lease keep-alive --once"),
    [first, ...others].map(({ clientPort }) => clientPort),
  );
}, 400_000);

test("the examples reach all members", async () => {
  await terminal.type(block("export ETCDCTL_ENDPOINTS=127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379"));
  expect((await terminal.type("etcdctl endpoint health")).match(/is healthy/g)).toHaveLength(3);
});

test("JSON over HTTP", async () => {
  expect(await terminal.type(block("/v3/kv/put"))).toContain('"value":"YmFy"');
  expect(await terminal.type("etcdctl get foo")).toBe("foo\nbar\n");
});

test("the client port answers probes", async () => {
  const output = await terminal.type("curl http://127.0.0.1:2379/readyz\ncurl http://127.0.0.1:2379/health");
  expect(output).toMatch(/^ok\n.*"health":"true"/s);
  expectEqualHashes(await terminal.type("etcdctl endpoint hashkv"));
});

test("make room, and clear an alarm", async () => {
  const client = terminal.cluster.client(first);
  const { header } = await client.put("/old/a", "1");
  expect(await terminal.type(block("etcdctl del --prefix /old/"))).toBe("1\n");
  expect((await terminal.type(block("etcdctl compaction"))).match(/Finished defragmenting/g)).toHaveLength(3);
  await expect(client.get("/old/a", { revision: header?.revision ?? 0 })).rejects.toThrow("has been compacted");
  // Not NOSPACE, which a member with enough room would clear by itself.
  await client.unary(rpcs.MaintenanceAlarm, { action: AlarmRequestAlarmAction.ACTIVATE, alarm: AlarmType.CORRUPT });
  expect(await terminal.type(block("etcdctl alarm disarm"))).toContain("alarm:CORRUPT");
  expect(await terminal.type("etcdctl put /new/a 1")).toBe("OK\n");
});

test("add and remove a member", async () => {
  await changeMembers(block("member add quorate4"));
  const fourth = await terminal.serve(block("--name quorate4"), 3);
  await expectGreetingAt(fourth);
  await changeMembers("quorate member remove quorate4");
  await expect.poll(() => terminal.type("etcdctl member list"), PATIENT).not.toContain("quorate4");
});

test("replace a member", async () => {
  await first.kill("SIGTERM");
  renameSync(terminal.path("data/quorate1"), terminal.path("data/away"));
  await changeMembers(block("member add quorate1"));
  first = await terminal.serve(`bin/quorate ${flagsOf("quorate", 0)} --initial-cluster-state=existing`);
  await expectGreetingAt(first);
});

test("heal a member that has lost its state store", async () => {
  useSettings(flagsOf("quorate", 0));
  await first.kill("SIGTERM");
  const store = terminal.path("data/quorate1/member/state");
  rmSync(store, { recursive: true });
  await terminal.type(block("quorate heal"));
  expect(readdirSync(store)).not.toEqual([]);
  first.start();
  await expectGreetingAt(first);
});

test("back up", async () => {
  await terminal.type(block("snapshot save backup.db"));
  await terminal.type(block("backup /var/backups/quorate"));
  const saved = await terminal.type("quorate hashkv backup.db");
  expect(await terminal.type("quorate hashkv /var/backups/quorate/backup-*.db")).toBe(saved);
});

test("lower the version", async () => {
  const version = () => terminal.type(block("curl http://127.0.0.1:2379/version"));
  expect(await version()).toContain('"etcdcluster":"3.6.0"');
  await terminal.type(block("downgrade enable 3.5"));
  await expect.poll(version, PATIENT).toContain('"etcdcluster":"3.5.0"');
});

test("continue alone after the loss of quorum", async () => {
  await terminal.type("etcdctl put later 1");
  expect(await terminal.cluster.client(first).text("later")).toBe("1");
  await Promise.all(others.map((member) => member.kill()));
  await first.kill("SIGTERM");
  const restore = block("quorate restore --config-file /etc/quorate.yaml");
  expect(
    await runRecorded(restore, () => terminal.type(`${restore.trimEnd()} --discard-own-data --confirm-lost`)),
  ).toContain("begins a new timeline");
  first.start();
  await expectGreetingAt(first);
  expect(await terminal.cluster.client(first).text("later")).toBe("1");
  await first.kill("SIGTERM");
});

test("restore the backup in place, and heal another member", async () => {
  const flagsOfM1 = flagsOf("quorate", 0).replaceAll(/=quorate1\b/g, "=m1");
  useSettings(flagsOfM1);
  const restore = block("restore backup.db --config-file");
  const output = await runRecorded(restore, () => terminal.type(`${restore.trimEnd()} --discard-own-data`));
  expect(output).toContain("(m1) of 1");
  const heal = async () => {
    const healed = await terminal.type(`bin/quorate heal ${flagsOf("quorate", 1)} --discard-own-data`);
    expect(healed).toContain("healed this member");
    return await terminal.serve(`bin/quorate ${flagsOf("quorate", 1)}`, 1);
  };
  const members = await Promise.all([terminal.serve(`bin/quorate ${flagsOfM1}`), heal()]);
  for (const member of members) await expectGreetingAt(member);
  await Promise.all(members.map((member) => member.kill()));
});

test("restore the backup for each member", async () => {
  const restored = await terminal.serveRestored(block("restore backup.db --data-dir data/new1"));
  // One member continues, and the others join it as learners.
  for (const member of restored) {
    await readiness(member, /^ok/);
    await expectGreetingAt(member);
  }
  expect(await terminal.type("etcdctl get later")).toBe("");
});

test("save the data of deleted directories", async () => {
  const { header } = await terminal.cluster.client(terminal.cluster.members.at(-1)).put("last", "1");
  await terminal.type("rm -r data/new?");
  await expect.poll(() => terminal.type("curl -i http://127.0.0.1:2379/readyz"), PATIENT).toContain("HTTP/1.1 503");
  await terminal.type(block("backup rescued"));
  const status = JSON.parse(await terminal.type("quorate status rescued/*.db --write-out=json"));
  expect(status.revision).toBe(header?.revision);
});

testThatBlocksRan(import.meta.url);
