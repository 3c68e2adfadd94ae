/** The periodic reads of the recipes find what their watches do not report. Here, no watch reports anything. */
import { once } from "node:events";
import { afterAll, beforeAll, test, vi } from "vitest";
import type { Client, Leading } from "../../../src/client/exports.ts";
import { Watch } from "../../../src/client/watch.ts";
import { type TestCluster, testCluster } from "../../../src/embed/test-cluster.ts";
import { until } from "../../support/until.ts";

let cluster: TestCluster;
let db: Client;
const open = vi.spyOn(Watch, "open");
const untilWatched = (key: string) =>
  until(`${key} is watched`, () =>
    open.mock.calls.some(([, range]) => Buffer.from(range as string).toString() === key),
  );

beforeAll(async () => {
  const changes = Watch.prototype[Symbol.asyncIterator];
  // biome-ignore lint/correctness/useYield: it drops all changes
  Watch.prototype[Symbol.asyncIterator] = async function* () {
    for await (const _ of changes.call(this));
  };
  cluster = await testCluster();
  db = cluster.connect();
});
afterAll(() => cluster.stop());

test.concurrent("a leader stops when its key is gone, and leads again", async ({ expect }) => {
  const work = vi.fn().mockImplementationOnce(async ({ key, signal }: Leading) => {
    await untilWatched(key);
    await Promise.all([once(signal, "abort"), db.delete(key)]);
  });
  await db.election("deposed").lead("a", work);
  expect(work).toHaveBeenCalledTimes(2);
  expect(work.mock.calls[0]?.[0].signal.reason.message).toContain("no longer the first");
});

test.concurrent("a candidate leads when its predecessor is gone", async ({ expect }) => {
  const lease = await db.lease();
  await db.put("waiting/first", "a", { lease: lease.id });
  const [work, onRetry] = [vi.fn(), vi.fn()];
  const leading = db.election("waiting").lead("b", work, { onRetry });
  await untilWatched("waiting/first");
  await lease.revoke();
  await leading;
  expect(work).toHaveBeenCalledOnce();
  expect(onRetry.mock.lastCall?.[0].message).toContain("has not reported the end of the former leader");
});

test.concurrent("a candidate names a key without a lease that blocks it, and leads after its deletion", async ({
  expect,
}) => {
  await db.put("blocked/settings", "mine");
  const [work, onRetry] = [vi.fn(), vi.fn()];
  const leading = db.election("blocked").lead("a", work, { onRetry });
  await until("the candidate reports an error", () => onRetry.mock.calls.length > 0);
  expect(onRetry.mock.lastCall?.[0].message).toContain('the key "blocked/settings" has no lease');
  expect(work).not.toHaveBeenCalled();
  await db.delete("blocked/settings");
  await leading;
  expect(work).toHaveBeenCalledOnce();
});

test.concurrent("a function that ignores its signal is named in a warning", async ({ expect }) => {
  const warnings: string[] = [];
  process.on("warning", ({ message }) => warnings.push(message));
  const stopping = new AbortController();
  const work = async () => {
    stopping.abort();
    await until("the warning", () => warnings.some((text) => text.includes("still runs")));
  };
  await db.election("stuck").lead("a", work, { signal: stopping.signal });
  expect(warnings).toContainEqual(expect.stringMatching(/^the function of lead\(\) for "stuck\/[\w-]+" still runs/));
});

test.concurrent("a registered key returns", async ({ expect }) => {
  const onRetry = vi.fn();
  await using _ = await db.register("registered", "here", { onRetry });
  await db.delete("registered");
  await until("the key returns", async () => (await db.get("registered"))?.value === "here");
  expect(onRetry.mock.lastCall?.[0].message).toContain("has disappeared");
});
