/** What `quorate restore DATA-DIR` gives and says for single kinds of damage. any-damage.ci.test.ts combines them at random. */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import * as pb from "../../../../proto/generated/etcdserverpb.ts";
import { isDamage, isRestorable } from "../../../../src/server/datadir/files/damaged-data.ts";
import { writeTimelineFile } from "../../../../src/server/datadir/timeline/timeline-file.ts";
import { matchesHash } from "../../../../src/server/member/auth/bcrypt.ts";
import type { Command } from "../../../../src/server/state/command.ts";
import { CONF_STATE } from "../../../../storage/schema.ts";
import { noise } from "../../../storage/store-fixtures.ts";
import { root as project } from "../../../support/cluster.ts";
import { directoryForTest } from "../../../support/fixtures.ts";
import { createRandom } from "../../../support/random.ts";
import { fillWithHistory, snapshotOf } from "../../../tools/cli/saved-state.ts";
import { typed } from "../../../tools/cli/terminal.ts";
import { ENABLE_AUTH, LivedMember, openData, pairsOf, put, quickDisk } from "./lived-member.ts";
import { contentOf, restore } from "./restored.ts";

let [root, source, target] = ["", "", ""];
beforeEach(() => {
  root = directoryForTest();
  [source, target] = [join(root, "source"), join(root, "new")];
});

const random = createRandom(1);
const inState = (name: string): string => join(source, "member/state", name);
const SMALL = 300;
const LARGE = 20_000;

/** Writes a value in a block of its own, and returns a function that damages that block. */
async function writeAlone(member: LivedMember, key: string, bytes: number): Promise<() => void> {
  const value = Buffer.from(noise(random, bytes));
  await member.data.backend.flush();
  await member.write(put(key, value));
  await member.data.backend.flush();
  return () => {
    const paths = readdirSync(inState("")).flatMap((name) => (name.endsWith(".seg") ? inState(name) : []));
    const path = paths.find((each) => readFileSync(each).includes(value)) as string;
    const content = readFileSync(path);
    writeFileSync(path, content.fill(0, content.indexOf(value), content.indexOf(value) + 100));
  };
}

/** Afterwards, the log can replace nothing that was written before. */
async function outliveLog(member: LivedMember): Promise<void> {
  for (let i = 0; i < 16; i++)
    await member.write({ deleteRange: pb.DeleteRangeRequest.create({ key: "x".repeat(LARGE) }) });
  await member.cutLog();
  await member.restart();
}

/** Flushes the store, and returns a function that makes the table forget all later flushes. */
async function markTable(member: LivedMember): Promise<() => void> {
  await member.data.backend.flush();
  const path = inState(`table/${readdirSync(inState("table")).findLast((name) => name.endsWith(".log"))}`);
  const { size } = statSync(path);
  return () => truncateSync(path, size);
}

const valuesIn = async (dataDir: string) =>
  Object.fromEntries([...(await contentOf(dataDir)).pairs].map(([key, { value }]) => [key, value]));

describe("a damaged block", () => {
  test("costs only history if a later write has replaced it", async () => {
    const member = await LivedMember.found(source);
    await member.write(put("other", "1"), put("a", "old"));
    const damage = await writeAlone(member, "a", SMALL);
    await member.write(put("a", "new"));
    await outliveLog(member);
    await member.stop();
    damage();
    const { code, err } = await restore(source, target, "--bump-revision=0");
    expect([code, err]).toEqual([0, expect.stringContaining("lost: only history")]);
    const { pairs, revision, compactRevision } = await contentOf(target);
    expect([pairs, revision, compactRevision]).toEqual([member.states.get(5), 5, 5]);
  });

  test("with a key file loses exactly its key, also after a start has met the damage, and the older value does not return", async () => {
    const member = await LivedMember.found(source);
    await member.write(put("other", "x".repeat(LARGE)), put("a", "old"));
    const damage = await writeAlone(member, "a", LARGE);
    await outliveLog(member);
    await member.write(put("late", "1"));
    await member.stop();
    damage();
    expect((await typed(["inspect", source])).out).toContain("has a wrong checksum");
    await expect(openData(source)).rejects.toThrow("quorate restore DATA-DIR");
    const { err } = await restore(source, target, "--yes");
    expect(err).toContain(
      "lost: the values of 1 key, which the new cluster does not have:\n  a\nnote: the state ends with revision 5,",
    );
    expect(await valuesIn(target)).toEqual({ other: "x".repeat(LARGE), late: "1" });
  });

  test("without a key file makes the earlier keys doubtful, and ends the log before a request that depends on them", async () => {
    const member = await LivedMember.found(source);
    await member.write(put("a", "old"));
    const damage = await writeAlone(member, "a", SMALL);
    await outliveLog(member);
    const compare = [pb.Compare.create({ key: "a", targetUnion: { kind: "version", value: 1 } })];
    const success = [{ request: { kind: "requestPut", value: pb.PutRequest.create({ key: "never" }) } } as const];
    await member.write(put("b", "1"), { txn: pb.TxnRequest.create({ compare, success }) }, put("c", "1"));
    await member.stop();
    damage();
    const { err } = await restore(source, target, "--yes", "--without-auth");
    expect(err).toMatch(
      /revisions 3 to 3\..*\ndoubtful: 1 key .*\n {2}a\nlost: the writes after revision 4, .*at least 2 log entries/,
    );
    const { pairs, listed } = await contentOf(target);
    expect([[...pairs.keys()], pairs.get("b")?.modRevision, listed]).toEqual([["a", "b"], 4, ["doubtful a"]]);
  });

  test("of the latest flushes is replaced from a log that has lost its start", async () => {
    const member = await LivedMember.found(source);
    await member.write(put("a", "old"));
    await outliveLog(member);
    const damage = await writeAlone(member, "a", SMALL);
    await writeAlone(member, "b", SMALL);
    const had = pairsOf(member.data.machine);
    await member.stop();
    damage();
    expect((await restore(source, target)).err).toContain("no current data is lost");
    expect((await contentOf(target)).pairs).toEqual(had);
  });
});

test("a member of a larger cluster gives the entries that it did not know to be committed, also before a hole", async () => {
  const member = await LivedMember.found(source);
  member.data.backend.put("meta", CONF_STATE, Buffer.from('{"voters":[1,2,3]}'));
  await member.data.backend.flush();
  await member.write(put("a", "1"), put("hole", "1"), put("last", "1"));
  await member.stop();
  await restore(source, join(root, "intact"), "--yes");
  expect(await valuesIn(join(root, "intact"))).toEqual({ a: "1", hole: "1", last: "1" });
  const path = member.data.wal.written.paths[0] as string;
  const log = readFileSync(path);
  writeFileSync(path, log.fill(0xff, log.indexOf("hole"), log.indexOf("hole") + 4));
  await restore(source, target, "--yes", "--without-auth");
  expect(await valuesIn(target)).toEqual({ a: "1" });
});

describe("a copy whose table is later than its log and its segments", () => {
  /** Copies the log and the segments with the values 1 and 2, and all other files after `meanwhile`. */
  async function copyAround(meanwhile: (member: LivedMember) => Promise<void>): Promise<void> {
    const live = join(root, "live");
    const member = await LivedMember.found(live);
    await outliveLog(member);
    await member.write(put("busy", Buffer.from(noise(random, LARGE))), put("busy", "1"), put("other", "2"));
    await member.data.backend.flush();
    cpSync(live, source, { recursive: true, filter: (path) => !/table$|\.(idx|key)$/.test(path) });
    await member.write(put("busy", Buffer.from(noise(random, LARGE))));
    await meanwhile(member);
    await member.data.backend.flush();
    await member.stop();
    cpSync(live, source, { recursive: true, force: false, filter: (path) => !path.endsWith(".wal") });
  }

  test("gives the state of the segments, and names the later writes", async () => {
    await copyAround((member) => member.restart());
    const { err } = await restore(source, target, "--yes", "--without-auth");
    expect(err).toMatch(
      /^damage: [\s\S]*lost: the writes after revision 4, .*\nnote: the files show revisions up to 5/,
    );
    expect(await valuesIn(target)).toEqual({ busy: "1", other: "2" });
  });

  test("gives whole keys after LevelDB has merged the table of that time", async () => {
    await copyAround(async (member) => {
      await member.data.backend.flush();
      await member.stop();
      const table = new ClassicLevel(join(root, "live/member/state/table"));
      // A write gives LevelDB a second file to merge.
      await table.put("~seal", (await table.get("~seal")) as string);
      await table.compactRange("", "~~");
      await table.close();
      member.data = await openData(join(root, "live"));
    });
    const { err } = await restore(source, target, "--yes", "--without-auth");
    expect(err).toContain("lost: the writes after revision 3\n");
    expect(await valuesIn(target)).toEqual({ busy: "1" });
  });

  test("gives no open cluster if only that table has root", async () => {
    await copyAround((member) => member.write(...ENABLE_AUTH));
    expect((await restore(source, target, "--yes", "--without-auth")).err).toContain("needs a password for root");
  });
});

describe("the log is not replayed across the raise of a forced cluster", () => {
  const RAISED = 9e13;

  /** Raises the revision as forced-raise.ts does, and then writes `b` with a condition that holds only at the raised revision. */
  async function raiseAndStop(member: LivedMember): Promise<void> {
    member.data.machine.mvcc.skipTo(RAISED);
    await member.data.backend.flush();
    await member.write(put("lock", "1"));
    const targetUnion = { kind: "modRevision", value: RAISED + 1 } as const;
    const compare = [pb.Compare.create({ key: "lock", target: pb.CompareCompareTarget.MOD, targetUnion })];
    const putting = (key: string) => [
      { request: { kind: "requestPut", value: pb.PutRequest.create({ key }) } } as const,
    ];
    await member.write({ txn: pb.TxnRequest.create({ compare, success: putting("b"), failure: putting("never") }) });
    await member.data.backend.flush();
    await member.stop();
  }

  test.each(["block", "table"])("after damage in a %s", async (kind) => {
    const member = await LivedMember.found(source);
    await member.write(put("a", "old"));
    await outliveLog(member);
    const damageBlock = await writeAlone(member, "a", SMALL);
    const cutTable = await markTable(member);
    await raiseAndStop(member);
    (kind === "block" ? damageBlock : cutTable)();
    const { code, err } = await restore(source, target, "--yes", "--without-auth");
    expect(code, err).toBe(0);
    expect(err).not.toContain("no current data is lost");
    const { pairs, revision } = await contentOf(target);
    expect([pairs.has("b"), pairs.has("never"), pairs.get("lock")?.modRevision]).toEqual([true, false, RAISED + 1]);
    expect(revision).toBeGreaterThan(RAISED + 1e9);
  });

  test("and the new revision is above one that only the table shows", async () => {
    const member = await LivedMember.found(source);
    await member.write(put("a", "1"));
    await raiseAndStop(member);
    for (const name of readdirSync(inState(""))) if (/\.(seg|idx|key)$/.test(name)) rmSync(inState(name));
    // The whole log makes the restore begin with an empty state.
    const { code, err } = await restore(source, target, "--yes", "--without-auth");
    expect(code, err).toBe(0);
    expect((await contentOf(target)).revision).toBeGreaterThanOrEqual(RAISED + 1e9);
  });
});

describe("a lost table", () => {
  async function loseTable(): Promise<void> {
    const member = await LivedMember.found(source);
    await member.write(put("a", "1"));
    await outliveLog(member);
    await member.stop();
    rmSync(inState("table"), { recursive: true });
  }

  test("leaves the other members unknown", async () => {
    await loseTable();
    const { err } = await restore(source, target, "--yes", "--without-auth");
    expect(err).toContain("warning: the damage hides whether the cluster of this data has other members");
    expect(await valuesIn(target)).toEqual({ a: "1" });
  });

  /** The log has lost its start, and only the log has `unflushed`. */
  async function restoreWithTail(flushed: readonly Command[], unflushed: readonly Command[], table = "lost") {
    const member = await LivedMember.found(source);
    await member.write(grant(1n), put("a", "1"));
    const cutTable = await markTable(member);
    for (let i = 0; i < 16; i++) await member.write(put("large", Buffer.from(noise(random, LARGE))));
    await member.write(...flushed);
    await member.cutLog();
    await member.write(...unflushed);
    await member.stop();
    if (table === "lost") rmSync(inState("table"), { recursive: true });
    else cutTable();
    const { err } = await restore(source, target, "--yes", "--without-auth");
    const { large: _, ...values } = await valuesIn(target);
    return { err, values };
  }
  const grant = (ID: bigint): Command => ({ leaseGrant: pb.LeaseGrantRequest.create({ ID, TTL: 100 }) });

  test.each(["lost", "outdated"])("keeps the writes that only the end of the log has (%s)", async (table) => {
    const targetUnion = { kind: "version", value: 1 } as const;
    const compare = [pb.Compare.create({ key: "b", target: pb.CompareCompareTarget.VERSION, targetUnion })];
    const success = [
      { request: { kind: "requestDeleteRange", value: pb.DeleteRangeRequest.create({ key: "a" }) } } as const,
    ];
    const unflushed = [{ txn: pb.TxnRequest.create({ compare, success }) }, grant(2n), put("c", "3", 2n)];
    const { err, values } = await restoreWithTail([put("b", "2")], unflushed, table);
    expect(values).toEqual({ b: "2", c: "3" });
    expect(err).toContain("the state ends with revision 21, and the log shows no later write");
    expect((await contentOf(target)).leases).toContain(2n);
  });

  test.each<[string, Command]>([
    ["a lease that may not exist", put("unsure", "1", 1n)],
    [
      "an alarm",
      { alarm: pb.AlarmRequest.create({ action: pb.AlarmRequestAlarmAction.ACTIVATE, alarm: pb.AlarmType.NOSPACE }) },
    ],
  ])("ends the log before %s, and names the loss", async (_, command) => {
    const { err, values } = await restoreWithTail([], [put("b", "2"), command, put("c", "3")]);
    expect(values).toEqual({ a: "1", b: "2" });
    expect(err).toContain("lost: the writes after revision 19");
  });

  test("does not guess which of several equal entries the segments end with", async () => {
    const same = put("b", "2");
    const { err, values } = await restoreWithTail([same, same], [same, put("c", "3")]);
    expect(values).toEqual({ a: "1", b: "2" });
    expect(err).toContain("lost: the writes after revision 20");
  });

  test("still shows other members in its readable rows", async () => {
    const member = await LivedMember.found(source);
    await member.write(put("a", "1"));
    await outliveLog(member);
    member.data.backend.put("members", "b", Buffer.from('{"id":11,"peerURLs":["http://localhost:2381"]}'));
    await member.data.backend.flush();
    await member.stop();
    for (const name of readdirSync(inState("table"))) if (name.endsWith(".ldb")) rmSync(inState(`table/${name}`));
    expect((await restore(source, target, "--yes")).err).toContain(
      "warning: the cluster of this data has other members",
    );
  });

  test("ends with advice if the revisions do not fit into the heap", async () => {
    await loseTable();
    vi.stubEnv("NODE_OPTIONS", "--max-old-space-size=40");
    onTestFinished(() => void vi.unstubAllEnvs());
    const { code, err } = await restore(source, target, "--yes", "--without-auth");
    expect([code, err]).toEqual([1, expect.stringContaining("again with NODE_OPTIONS=--max-old-space-size=160")]);
    expect(existsSync(target)).toBe(false);
  });
});

describe("authentication", () => {
  const withPassword = (): string => {
    writeFileSync(join(root, "password"), "new secret\n");
    return `--root-password-file=${join(root, "password")}`;
  };
  const expectProtected = async (): Promise<void> => {
    const { isAuthEnabled, root: user } = await contentOf(target);
    expect([isAuthEnabled, user?.roles.includes("root")]).toEqual([true, true]);
    expect(matchesHash("new secret", Buffer.from(user?.password ?? []).toString())).toBe(true);
  };

  test("a lost table gives the keys, but no open cluster", async () => {
    const member = await LivedMember.found(source);
    await member.write(
      ...ENABLE_AUTH,
      { leaseGrant: pb.LeaseGrantRequest.create({ ID: 7n, TTL: 5 }) },
      put("a", "1", 7n),
    );
    await outliveLog(member);
    await member.stop();
    rmSync(inState("table"), { recursive: true });
    expect(await restore(source, target, "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining("needs a password for root"),
    });
    expect(existsSync(target)).toBe(false);
    expect((await restore(source, target, "--yes", withPassword())).err).toContain("lost: the time-to-live of 1 lease");
    await expectProtected();
    expect([await valuesIn(target), (await contentOf(target)).leases]).toEqual([{ a: "1" }, [7n]]);
  });

  test("a hole in the log before it was enabled gives no open cluster", async () => {
    const member = await LivedMember.found(source);
    await member.write(put("a", "1"));
    await member.data.backend.flush();
    await member.write(put("hole", "1"), ...ENABLE_AUTH);
    await member.stop();
    const path = member.data.wal.written.paths[0] as string;
    const log = readFileSync(path);
    writeFileSync(path, log.fill(0xff, log.indexOf("hole"), log.indexOf("hole") + 4));
    expect((await restore(source, target, "--yes", "--without-auth")).err).toMatch(
      /the writes after revision 2,[\s\S]*needs a password for root/,
    );
  });

  test.each(["cut", "whole"])("a lost log beside a %s table gives an open cluster only on request", async (table) => {
    const member = await LivedMember.found(source);
    await member.write(put("a", "1"));
    const cutTable = await markTable(member);
    await member.write(...ENABLE_AUTH);
    if (table === "cut") await member.data.backend.flush();
    await member.stop();
    cutTable();
    rmSync(join(source, "member/wal"), { recursive: true });
    const { code, err } = await restore(source, target, "--yes");
    expect([code, err]).toEqual([1, expect.stringMatching(/may have enabled authentication[\s\S]*--without-auth/)]);
    expect((await restore(source, target, "--without-auth", withPassword())).err).toContain("leave out either");
    expect((await restore(source, target, "--yes", withPassword())).code).toBe(0);
    await expectProtected();
    await restore(source, join(root, "open"), "--yes", "--without-auth");
    expect(await contentOf(join(root, "open"))).toMatchObject({
      isAuthEnabled: false,
      root: undefined,
      pairs: member.states.get(2),
    });
  });

  test("the owner of intact data sets a new password, also for a root who had none", async () => {
    const member = await LivedMember.found(source);
    const authUserAdd = pb.AuthUserAddRequest.create({ name: "root", options: { noPassword: true } });
    await member.write({ authUserAdd }, ...ENABLE_AUTH.slice(1), put("a", "1"));
    await member.stop();
    const several = "--initial-cluster=default=http://localhost:2380,b=http://localhost:2381";
    expect((await restore(source, target, withPassword(), several, "--bump-revision=0")).err).toContain(
      "a cluster of one member",
    );
    expect((await restore(source, target, withPassword())).code).toBe(0);
    await expectProtected();
    expect(await valuesIn(target)).toEqual({ a: "1" });
  });
});

describe("the source", () => {
  test("may have its log elsewhere, and must not be in use", async () => {
    const walDir = join(root, "log");
    const member = await LivedMember.found(source, { "wal-dir": walDir });
    await member.write(put("a", "1"));
    await member.data.backend.flush();
    await member.write(put("b", "1"));
    expect((await restore(source, target)).err).toContain("stop this member first");
    await member.stop();
    expect((await restore(source, join(root, "without"), "--yes", "--without-auth")).err).toMatch(
      /set --source-wal-dir\nlost: the writes after revision 2,/,
    );
    expect((await restore(source, target, `--source-wal-dir=${walDir}`)).err).toContain("no current data is lost");
    expect(await valuesIn(target)).toEqual({ a: "1", b: "1" });
  });

  async function stopped(): Promise<LivedMember> {
    const member = await LivedMember.found(source);
    await member.write(put("a", "1"));
    await member.data.backend.flush();
    await member.write(put("b", "1"));
    await member.stop();
    return member;
  }
  const giveTimeline = (directory: string, id: string) =>
    writeTimelineFile(quickDisk, join(source, directory), {
      history: { id, origin: "founded", since: "2026-01-01T00:00:00Z" },
    });

  test("stays a drill", async () => {
    const { data } = await stopped();
    writeFileSync(join(source, "member/drill"), "");
    expect((await restore(source, target, `--wal-dir=${join(root, "log")}`)).err).toContain("leave out --wal-dir");
    await restore(source, target);
    await restore(source, join(root, "before"), `--before-entry=${data.machine.appliedIndex}`);
    for (const name of ["new", "before"]) expect(readdirSync(join(root, name, "member"))).toContain("drill");
  });

  test("is named as superseded, unless the marker is of an earlier timeline", async () => {
    await stopped();
    await giveTimeline("member", "a".repeat(16));
    writeFileSync(join(source, `member/superseded-${"b".repeat(16)}`), "");
    expect((await restore(source, join(root, "first"))).code).toBe(0);
    writeFileSync(join(source, `member/superseded-${"a".repeat(16)}`), "");
    expect((await restore(source, target, "--yes")).err).toContain("warning: this data is superseded");
  });

  test.each<[string, () => unknown, string[]]>([
    ["a placeholder that is cut short", () => truncateSync(join(source, "member/snap/db")), ["a", "b"]],
    [
      "a log of another timeline",
      () => Promise.all([giveTimeline("member", "a".repeat(16)), giveTimeline("member/wal", "b".repeat(16))]),
      ["a"],
    ],
    [
      "a staged store and no log",
      () => {
        cpSync(inState(""), join(source, "member/state.new"), { recursive: true });
        rmSync(join(source, "member/wal"), { recursive: true });
      },
      ["a"],
    ],
  ])("may have %s, with which a member advises a restore and does not heal", async (_, damage, keys) => {
    await stopped();
    await damage();
    const refusal = await openData(source).catch((error: unknown) => error);
    expect([isRestorable(refusal), isDamage(refusal)], String(refusal)).toEqual([true, false]);
    const { code, err } = await restore(source, target, "--yes", "--without-auth");
    expect(code, err).toBe(0);
    expect(Object.keys(await valuesIn(target))).toEqual(keys);
  });

  test("is refused if it has no state, or that of an etcd", async () => {
    await mkdir(join(source, "member/snap"), { recursive: true });
    expect((await restore(source, target)).err).toContain("no state can be read");
    await writeFile(join(source, "member/snap/db"), (await snapshotOf(fillWithHistory)).subarray(0, -32));
    expect((await restore(source, target)).err).toContain(
      `holds the data of an etcd. The command to import it: quorate import ${source}`,
    );
    expect(existsSync(target)).toBe(false);
  });

  test.each(["e6f0186", "f93a2427", "34bf4af3", "87fa686a"])("may be from the release %s", async (release) => {
    execFileSync("tar", ["-xzf", join(project, "test/fixtures/released", `${release}.tgz`), "-C", root, "r1"]);
    const { code, err } = await restore(join(root, "r1"), target, "--yes");
    expect([code, err]).toEqual([
      0,
      expect.stringMatching(/^warning: .* has other members.*\nno current data is lost/),
    ]);
    expect((await contentOf(target)).pairs.size).toBeGreaterThan(10);
  });
});
