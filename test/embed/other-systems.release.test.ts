import { spawnSync } from "node:child_process";
import { readdirSync, writeFileSync } from "node:fs";
import * as files from "node:fs/promises";
import { Server } from "node:net";
import { join, win32 } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { startMember } from "../../src/embed/member.ts";
import { configOf } from "../../src/embed/member-options.ts";
import { testCluster } from "../../src/embed/test-cluster.ts";
import type { Logger } from "../../src/platform/logging/log.ts";
import { nodeDisk } from "../../storage/disk/node-disk.ts";
import { openLevelBackend } from "../../storage/store/level-backend.ts";
import { segmentPath } from "../../storage/wal/wal-segment.ts";
import { until } from "../support/until.ts";
import { memberOptions, temporaryDirectory } from "./fixtures.ts";
import { refusal } from "./other-system.ts";

vi.mock("node:fs/promises", async (original) => {
  const { filesOfOtherSystem } = await import("./other-system.ts");
  return filesOfOtherSystem(await original());
});

const REAL = process.platform;
const SHORT_LOG = { maxWals: 1, walSegmentBytes: 65_536, snapshotCatchupEntries: 20, backendBatchInterval: "20ms" };

let directory: string;
beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  pretend(REAL);
});

function pretend(platform: NodeJS.Platform): void {
  Object.defineProperty(process, "platform", { value: platform });
}

describe.each(["darwin", "win32"] as const)("with the limits of %s", (platform) => {
  beforeEach(() => pretend(platform));

  test("a member keeps its data over a restart, and its directory to itself", async () => {
    const options = await memberOptions("a");
    for (const life of ["first", "second"]) {
      await using member = await startMember(options);
      await using store = member.connect();
      await store.put(life, "value");
      await store.cluster.defragment();
      expect((await store.get("first"))?.value).toBe("value");
      await expect(nodeDisk.lock(join(options.dataDir, "member", "lock"))).rejects.toThrow("already holds the lock");
    }
  });

  test.each(["memory", "disk"])("a member of a test cluster in %s catches up with a snapshot", async (place) => {
    const lines: string[] = [];
    const record = (_: object, message: string): void => void lines.push(message);
    const logger: Logger = { debug: record, info: record, warn: record, error: record };
    const flags = { ...SHORT_LOG, unsafeNoFsync: false };
    await using cluster = await testCluster({
      size: 3,
      flags,
      logger,
      ...(place === "disk" && { dataDir: directory }),
    });
    const store = cluster.connect();
    const behind = cluster.members[2];
    await behind?.kill();
    for (let round = 0; round < 10; round++) {
      await Promise.all(Array.from({ length: 50 }, (_, i) => store.put(`k${i}`, `${round}`.repeat(2_000))));
    }
    await behind?.revive();
    await until("the member has a snapshot", () => lines.includes("restarting from a database snapshot"));
    await cluster.members[1]?.kill();
    await until("the member counts for the majority", () => store.put("last", "").then(Boolean, () => false));
    expect((await store.get("k0"))?.value).toBe("9".repeat(2_000));
  });

  test("the claim of an ended process is removed, and that of a running process counts", async () => {
    const path = join(directory, "lock");
    writeFileSync(`${path}.x-x-${spawnSync("true").pid}-x`, "");
    const lock = await nodeDisk.lock(path);
    expect(readdirSync(directory)).toEqual([`lock.x-x-${process.pid}-x`]);
    await expect(nodeDisk.lock(path)).rejects.toThrow(`remove ${path}.x-x-${process.pid}-x`);
    await lock.release();
    writeFileSync(`${path}.x-x-${process.ppid}-x`, "");
    await expect(nodeDisk.lock(path)).rejects.toThrow(`process ${process.ppid} holds the lock`);
  });
});

test("a test cluster generates its certificates in a temporary directory, and removes it", async () => {
  vi.stubEnv("TMPDIR", directory);
  const cluster = await testCluster({ flags: { autoTls: true } });
  const names = readdirSync(directory, { recursive: true });
  await cluster.stop();
  expect(names).toContainEqual(expect.stringMatching(/m1\/fixtures\/client\/cert\.pem$/));
  expect(readdirSync(directory)).toEqual([]);
});

describe("on Windows", () => {
  beforeEach(() => pretend("win32"));

  test.each([
    [String.raw`C:\app\src/../data`, String.raw`C:\app\data`],
    [String.raw`\\server\share\a/../data`, String.raw`\\server\share\data`],
    [String.raw`..\data`, String.raw`..\data`],
    ["C:/app/src/../data", String.raw`C:\app\data`],
  ])("the log of %s is in %s", (path, expected) => {
    const folderOfLog = (walDir: string): string => win32.normalize(win32.dirname(segmentPath(walDir, 0, 0)));
    expect(folderOfLog(configOf({ dataDir: path }).walDir)).toBe(`${expected}\\member\\wal`);
    expect(folderOfLog(configOf({ walDir: path }).walDir)).toBe(expected);
  });

  test("a test cluster skips reserved ports", async () => {
    vi.spyOn(Server.prototype, "listen").mockImplementationOnce(function (this: Server) {
      process.nextTick(() => this.emit("error", refusal("EACCES", "listen")));
      return this;
    });
    await using cluster = await testCluster();
    expect(cluster.members.map((member) => member.isRunning)).toEqual([true]);
  });

  test("a file that is being deleted does not count for the size of the state store", async () => {
    const path = join(directory, "state");
    await (await openLevelBackend(path)).close();
    writeFileSync(join(path, "deleted"), Buffer.alloc(1 << 20));
    const { stat } = files;
    vi.spyOn(files, "stat").mockImplementation((file) =>
      String(file).endsWith("deleted") ? Promise.reject(refusal("EPERM", file)) : stat(file),
    );
    const backend = await openLevelBackend(path);
    const { total } = await backend.size();
    await backend.close();
    expect(total).toBeLessThan(1 << 20);
  });
});
