import { afterEach, expect, test } from "vitest";
import { CompareCompareTarget, TxnRequest } from "../../../proto/generated/etcdserverpb.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { Code, errors, Refusal } from "../../../src/api/errors.ts";
import type { Member } from "../../../src/server/member/member.ts";
import type { Command } from "../../../src/server/state/command.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { createMemoryBackend } from "../../support/memory-backend.ts";
import { compare, op, putRequest } from "../state/harness.ts";
import { configOf, startAlone } from "./lone-member.ts";

let env: FakeEnv;
let member: Member;
const faults: unknown[] = [];

async function start(quotas: string): Promise<void> {
  env = new FakeEnv();
  const config = configOf("--name=alone", "--data-dir=/alone", `--prefix-quota=${quotas}`);
  const backend = createMemoryBackend();
  member = await startAlone(config, { env, disk: new MemoryDisk(), openBackend: async () => backend }, faults);
  await env.advance(10_000);
  await member.ready;
}

afterEach(async () => {
  await Promise.all([member.stop(), env.advance(1_000)]);
  expect(faults).toEqual([]);
});

/** Submits the commands at the same time. Returns the error of each, or undefined. */
async function submit(...commands: Command[]): Promise<unknown[]> {
  const outcomes = commands.map((command) =>
    member.server.propose(command, PATIENT).then(
      () => undefined,
      (error: unknown) => error,
    ),
  );
  await env.advance(500);
  return await Promise.all(outcomes);
}

const errorOf = async (command: Command) => (await submit(command))[0];
const put = (key: string, value = "v", lease = 0n): Command => ({ put: putRequest(key, value, { lease }) });
const txn = (init: Partial<TxnRequest>): Command => ({ txn: TxnRequest.create(init) });
const usedKeys = () => member.server.prefixUses().map(({ used }) => used?.keys);

test("a full prefix refuses a new key before the log, and takes all that does not grow it", async () => {
  await start("/a/=2keys");
  await submit(put("/a/1"), put("/a/2"));
  const { appliedIndex } = member.server.state;
  const refusal = await errorOf(txn({ success: [op.put("/b/1", "v"), op.put("/a/3", "v")] }));
  expect(refusal).toBeInstanceOf(Refusal);
  expect(refusal).toMatchObject({
    code: Code.ResourceExhausted,
    message: expect.stringContaining('prefix "/a/" is exceeded: it has 2 of 2 keys, and this write adds 1'),
  });
  expect(member.server.state.appliedIndex).toBe(appliedIndex);
  expect(await errorOf(put("/a/1", "a longer value"))).toBeUndefined();
  expect(await errorOf(put("/a"))).toBeUndefined();
  expect(await errorOf(txn({ failure: [op.put("/a/3", "v")] }))).toBeUndefined();
  expect(await errorOf(txn({ success: [op.put("/a/3", "v"), op.del("/a/1")] }))).toBeUndefined();
  expect(usedKeys()).toEqual([2]);
  expect(member.server.state.alarms.list(0)).toEqual([]);
});

test("a prefix without room for bytes takes a value of the same length, also with a lease or a higher revision", async () => {
  await start("/a/=114B");
  expect(await errorOf(put("/a/1", "x".repeat(100)))).toBeUndefined();
  expect(member.server.prefixUses()[0]?.used).toEqual({ keys: 1, bytes: 114 });
  await submit({ leaseGrant: { ID: 2n ** 60n, TTL: 600 } }, ...Array.from({ length: 200 }, () => put("/b/")));
  expect(await errorOf(put("/a/1", "y".repeat(100), 2n ** 60n))).toBeUndefined();
  expect(String(await errorOf(put("/a/1", "y".repeat(101))))).toContain("of 114 bytes, and this write adds 1");
  await submit({ leaseRevoke: { ID: 2n ** 60n } });
  expect(await errorOf(put("/a/2"))).toBeUndefined();
});

test("each of nested limits holds", async () => {
  await start("/a/=3keys,/a/b/=2keys");
  await submit(put("/a/b/1"), put("/a/b/2"));
  expect(String(await errorOf(put("/a/b/3")))).toContain('"/a/b/"');
  await submit({ deleteRange: { key: "/a/b/2", rangeEnd: "", prevKv: false } }, put("/a/c"), put("/a/d"));
  expect(String(await errorOf(put("/a/b/2")))).toContain('"/a/"');
  expect(usedKeys()).toEqual([3, 1]);
});

test("concurrent writes at one member fill a prefix exactly", async () => {
  await start("/a/=10keys");
  const outcomes = await submit(...Array.from({ length: 50 }, (_, n) => put(`/a/${n}`)));
  expect(outcomes.filter((error) => error === undefined)).toHaveLength(10);
  expect(usedKeys()).toEqual([10]);
});

test("concurrent writes of one key, and writes that fail, take no room from others", async () => {
  await start("/a/=2keys");
  const withoutLease = [put("/a/x", "v", 9n), put("/a/y", "v", 9n)];
  const outcomes = await submit(...withoutLease, ...Array.from({ length: 20 }, () => put("/a/1")));
  expect(outcomes.filter((error) => error !== undefined)).toEqual([errors.leaseNotFound, errors.leaseNotFound]);
  expect(await errorOf(put("/a/large", "x".repeat(2 << 20)))).toBe(errors.requestTooLarge);
  expect(await errorOf(put("/a/2"))).toBeUndefined();
});

test("concurrent transactions that replace the same key gain no room", async () => {
  await start("/a/=2keys");
  await submit(put("/a/old"), put("/a/other"));
  const outcomes = await submit(
    ...Array.from({ length: 20 }, (_, n) => txn({ success: [op.put(`/a/${n}`), op.del("/a/old")] })),
  );
  expect(outcomes.filter((error) => error === undefined)).toHaveLength(1);
  expect(usedKeys()).toEqual([2]);
});

test("a transaction that takes another branch than in its check exceeds the limit only once", async () => {
  await start("/a/=0keys");
  for (const round of ["1", "2", "3"]) {
    const isSet = compare("/flag", CompareCompareTarget.VALUE, 0, { kind: "value", value: Buffer.from(round) });
    await submit(
      put("/flag", round),
      txn({ compare: [isSet], success: [op.put(`/a/${round}`)], failure: [op.del("/a/", "/a0")] }),
    );
  }
  expect(usedKeys()[0]).toBeLessThanOrEqual(1);
});
