/** The log and the table lose their ends, and the segments have later revisions. test/e2e/damage/ has the cases with running members. */
import { readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import * as pb from "../../../../proto/generated/etcdserverpb.ts";
import { LostDataError } from "../../../../src/server/datadir/files/damaged-data.ts";
import { release } from "../../../../src/server/datadir/start/member-data.ts";
import { raiseRevision } from "../../../../src/server/datadir/timeline/forced-raise.ts";
import type { Command } from "../../../../src/server/state/command.ts";
import { configOf } from "../../../../src/tools/cli/data/member-config.ts";
import { filesIn } from "../../../storage/store-fixtures.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { directoryForTest } from "../../../support/fixtures.ts";
import { silent } from "../../../support/silent-logger.ts";
import { typed } from "../../../tools/cli/terminal.ts";
import { ENABLE_AUTH, LivedMember, openData, put, quickDisk } from "../../recovery/restore/lived-member.ts";
import { contentOf, restore } from "../../recovery/restore/restored.ts";

let [source, target] = ["", ""];
beforeEach(() => {
  const root = directoryForTest();
  [source, target] = [join(root, "source"), join(root, "new")];
});

function newest(directory: string, ending: string): string {
  const path = join(source, "member", directory);
  return join(path, readdirSync(path).findLast((name) => name.endsWith(ending)) as string);
}

/** Flushes the store, and returns a function that makes the table forget all later flushes. */
async function markTable(member: LivedMember): Promise<() => void> {
  await member.data.backend.flush();
  const path = newest("state/table", ".log");
  const { size } = statSync(path);
  return () => truncateSync(path, size);
}

function zeroLogFrom(text: string): void {
  const path = newest("wal", ".wal");
  const bytes = readFileSync(path);
  writeFileSync(path, bytes.fill(0, bytes.indexOf(text)));
}

async function writeAndFlush(member: LivedMember, ...commands: Command[]): Promise<void> {
  for (const command of commands) {
    await member.write(command);
    await member.data.backend.flush();
  }
}

const inspection = async () => (await typed(["inspect", source])).out.replace(/\s+/g, " ");

const logAndSegments = () => Object.entries(filesIn(source)).filter(([path]) => /\.(wal|seg|idx|key)$/.test(path));

describe("a log that cannot write the revisions of the segments again", () => {
  test.each(["listed", "unlisted"])("is refused, and a restore has the revisions of the %s segment", async (kind) => {
    const member = await LivedMember.found(source);
    if (kind === "listed") await member.write(put("early", "1"));
    const cutTable = await markTable(member);
    const leaseGrant = pb.LeaseGrantRequest.create({ ID: 1n, TTL: 100 });
    await writeAndFlush(member, put("a", "1"), { leaseGrant }, put("b", "1"), put("last", "only in a segment"));
    await member.stop();
    cutTable();
    zeroLogFrom("only in a segment");
    const last = member.data.machine.mvcc.currentRevision;

    const before = logAndSegments();
    const refused = openData(source);
    await expect(refused).rejects.toThrow(LostDataError);
    await expect(refused).rejects.toThrow(new RegExp(`has lost entries.* revision ${last},.*quorate restore DATA-DIR`));
    expect(logAndSegments()).toEqual(before);
    expect(await inspection()).toMatch(/at the end, which may have been acknowledged .* has lost entries/);

    const { err } = await restore(source, target, "--yes", "--without-auth");
    expect(err).toContain(`lost: the writes after revision ${last}, if there were any`);
    expect((await contentOf(target)).pairs).toEqual(member.states.get(last));
  });

  test("gives no cluster without authentication unless the operator asks for one", async () => {
    const member = await LivedMember.found(source);
    const cutTable = await markTable(member);
    await writeAndFlush(member, put("a", "the first lost write"), ...ENABLE_AUTH, put("secret", "1"));
    await member.stop();
    cutTable();
    zeroLogFrom("the first lost write");
    await expect(openData(source)).rejects.toThrow("has lost entries");
    const { code, err } = await restore(source, target, "--yes");
    expect([code, err]).toEqual([1, expect.stringContaining("may have enabled authentication")]);
  });

  test("keeps its revision from being raised, if only the replay shows the loss", async () => {
    const member = await LivedMember.found(source);
    const cutTable = await markTable(member);
    const deleteRange = pb.DeleteRangeRequest.create({ key: "missing" });
    await writeAndFlush(member, { deleteRange }, put("last", "only in a segment"));
    await member.stop();
    cutTable();
    zeroLogFrom("only in a segment");
    const data = await openData(source);
    const deps = { disk: quickDisk, env: new FakeEnv(), log: silent };
    const mark = { historyId: "", term: 2, formerEnd: data.wal.lastIndex, knownRevision: 1 };
    const raising = raiseRevision(configOf({ "data-dir": source }), deps, data, mark);
    await expect(raising.finally(() => release(data))).rejects.toThrow("has lost entries");
  });

  test("is refused beside a deleted table too, and a restore has all revisions", async () => {
    const member = await LivedMember.found(source);
    await writeAndFlush(member, put("a", "1"), put("last", "only in a segment"));
    await member.stop();
    rmSync(join(source, "member/state/table"), { recursive: true });
    zeroLogFrom("only in a segment");
    const before = logAndSegments();
    await expect(openData(source)).rejects.toThrow("quorate restore DATA-DIR");
    expect(logAndSegments()).toEqual(before);
    await restore(source, target, "--yes", "--without-auth");
    expect((await contentOf(target)).pairs).toEqual(member.states.get(3));
  });
});

describe("a flush without its commit is no loss", () => {
  test("for any command that takes a revision, also before a torn write", async () => {
    const member = await LivedMember.found(source);
    await member.write({ leaseGrant: pb.LeaseGrantRequest.create({ ID: 1n, TTL: 100 }) });
    const cutTable = await markTable(member);
    const success = [{ request: { kind: "requestPut", value: pb.PutRequest.create({ key: "b" }) } } as const];
    await writeAndFlush(
      member,
      put("a", "1", 1n),
      { txn: pb.TxnRequest.create({ success }) },
      { deleteRange: pb.DeleteRangeRequest.create({ key: "b" }) },
      { leaseRevoke: pb.LeaseRevokeRequest.create({ ID: 1n }) },
    );
    await member.write(put("c", "a torn write"));
    await member.stop();
    cutTable();
    zeroLogFrom("a torn write");
    expect(await inspection()).toContain("at the end, which were never acknowledged");
    const data = await openData(source);
    await release(data);
    expect([data.machine.mvcc.currentRevision, data.uncommitted?.revision]).toEqual([1, 5]);
  });

  test("for a raised revision, which has no entry", async () => {
    const member = await LivedMember.found(source);
    await member.write(put("a", "1"));
    const cutTable = await markTable(member);
    member.data.machine.mvcc.skipTo(2e9);
    await member.data.backend.flush();
    await member.stop();
    cutTable();
    expect((await contentOf(source)).revision).toBe(2);
  });
});
