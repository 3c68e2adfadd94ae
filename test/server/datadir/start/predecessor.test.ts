import { expect, test } from "vitest";
import type { Config } from "../../../../src/server/config/config.ts";
import { waitForPredecessor } from "../../../../src/server/datadir/start/predecessor.ts";
import { hasOpenFilesIn } from "../../../../storage/disk/node-lock.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";

/** Returns whether a start still waits after some time. */
async function waitsAfter(ms: number, isHere: () => Promise<boolean | undefined>): Promise<boolean> {
  const env = new FakeEnv();
  let isWaiting = true;
  const waiting = waitForPredecessor({ dataDir: "/data" } as Config, {
    env,
    log: silent,
    lockHolder: async () => 4711,
    hasOpenFilesIn: isHere,
    checkAddresses: async () => undefined,
  });
  void waiting.then(() => {
    isWaiting = false;
  });
  await env.advance(ms);
  return isWaiting;
}

test("it waits as long as a process has files open in the directory", async () => {
  expect(await waitsAfter(600_000, async () => true)).toBe(true);
  expect(await waitsAfter(0, async () => false)).toBe(false);
});

test("it does not wait forever if the system does not tell which files a process has open", async () => {
  expect(await hasOpenFilesIn(2 ** 30, "/")).toBeUndefined();
  expect(await waitsAfter(29_000, async () => undefined)).toBe(true);
  expect(await waitsAfter(31_000, async () => undefined)).toBe(false);
});

test("files of this process are found by their directory", async () => {
  expect(await hasOpenFilesIn(process.pid, "/nowhere")).toBeUndefined();
  expect(await hasOpenFilesIn(process.pid, import.meta.dirname)).toBe(false);
});
