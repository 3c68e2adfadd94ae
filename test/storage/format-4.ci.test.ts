import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readdirSync, writeFileSync } from "node:fs";
import { statfs } from "node:fs/promises";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import { describe, expect, test, vi } from "vitest";
import type { Disk } from "../../storage/disk/disk.ts";
import { nodeDisk } from "../../storage/disk/node-disk.ts";
import { isCopyFailure } from "../../storage/store/errors.ts";
import { inspectLevelBackend, openLevelBackend } from "../../storage/store/level-backend.ts";
import { agree } from "../support/agree.ts";
import { extractRecording, readJson } from "../support/released-data.ts";
import { filesIn, readAndClose, temporaryPaths } from "./store-fixtures.ts";

vi.mock("node:fs/promises", { spy: true });

const newPath = temporaryPaths();
const recording = extractRecording("c73ed26", "format-4", newPath());

/** Returns a copy of a recorded store, and its content. Most names list the releases that have written it, and a seed. */
function recorded(name: string) {
  return { path: copyOf(join(recording, name)), content: readJson<string[]>(recording, `${name}.json`) };
}

function copyOf(path: string): string {
  const copy = newPath();
  cpSync(path, copy, { recursive: true });
  return copy;
}

async function expectConverted(path: string, content: string[]): Promise<void> {
  agree(await readAndClose(openLevelBackend(path)), content);
  expect(readdirSync(path).filter((name) => !/\.(seg|idx)$/.test(name))).toEqual(["CURRENT", "table"]);
  agree(await readAndClose(inspectLevelBackend(path)), content);
}

/** Calls `before` for each operation of the disk and of its files. */
function observed<T extends object>(target: T, before: () => void): T {
  return new Proxy(target, {
    get: (_, name) => {
      const method = Reflect.get(target, name) as ((...args: unknown[]) => Promise<object>) | undefined;
      if (method === undefined || name === "readNow" || name === "close") return method?.bind(target);
      return async (...args: unknown[]) => {
        before();
        const result = await method.apply(target, args);
        return name === "create" ? observed(result, before) : result;
      };
    },
  });
}

describe("a store of a released version", () => {
  test.each(["e6f0186", "c73ed26", "e6f0186-e6f0186-e6f0186", "e6f0186-c73ed26-c73ed26"])(
    "is inspected without a change, and converted, after the lives %s",
    async (lives) => {
      for (const seed of [0, 1, 2]) {
        const { path, content } = recorded(`${lives}-${seed}`);
        // A saved index, and the remains of an interrupted copy.
        cpSync(copyOf(path), join(path, "copy"), { recursive: true });
        for (const name of ["index", "index.new", "000999.ldb"]) writeFileSync(join(path, name), "anything");
        const before = filesIn(path);
        agree(await readAndClose(inspectLevelBackend(path)), content);
        expect(filesIn(path)).toEqual(before);
        await expectConverted(path, content);
      }
    },
  );

  test("is converted if it has no rows, or not even its format", async () => {
    const db = new ClassicLevel(newPath());
    await db.open();
    await db.close();
    for (const empty of [recorded("empty").path, db.location]) await expectConverted(empty, []);
  });

  test("is read correctly if neighbouring tables share a key", async () => {
    const { path, content } = recorded("split");
    await expectConverted(path, content);
  });

  test("loses nothing if its conversion is killed or fails at any operation, and keeps its files until the end", async () => {
    const { path, content } = recorded("e6f0186-c73ed26-1");
    const [converted, states] = [copyOf(path), [] as string[]];
    const disk: Disk = observed(nodeDisk, () => states.push(copyOf(converted)));
    await (await openLevelBackend(converted, { disk })).close();
    const isOld = (state: string): boolean => filesIn(state).CURRENT === filesIn(path).CURRENT;
    expect(new Set(states.map(isOld)).size).toBe(2);
    for (const [at, killed] of states.entries()) {
      let left = at;
      const failed = copyOf(path);
      const failing = observed(nodeDisk, () => {
        if (left-- === 0) throw new Error("EIO");
      });
      await expect(openLevelBackend(failed, { disk: failing })).rejects.toThrow("EIO");
      if (isOld(killed)) expect(filesIn(killed)).toMatchObject(filesIn(path));
      for (const state of [killed, failed]) await expectConverted(state, content);
    }
  });

  test("is not changed if the disk has too little room, or becomes full", async () => {
    const { path, content } = recorded("c73ed26-c73ed26-1");
    const before = filesIn(path);
    vi.mocked(statfs).mockResolvedValueOnce({ ...(await statfs(path)), bavail: 100, bfree: 100 });
    await expect(openLevelBackend(path)).rejects.toThrow(/its conversion needs 9 MiB of free space in .*: free some/);
    expect(filesIn(path)).toEqual(before);
    const create = (): Promise<never> => Promise.reject(Object.assign(new Error("ENOSPC"), { code: "ENOSPC" }));
    await expect(openLevelBackend(path, { disk: { ...nodeDisk, create } })).rejects.toThrow("ENOSPC");
    expect(filesIn(path)).toEqual(before);
    await expectConverted(path, content);
  });

  test("does not count as damaged if there is no place for its temporary copy", async ({ onTestFinished }) => {
    const { path } = recorded("c73ed26-1");
    vi.stubEnv("TMPDIR", `${path}/missing`);
    onTestFinished(() => void vi.unstubAllEnvs());
    await expect(inspectLevelBackend(path)).rejects.toSatisfy(isCopyFailure);
  });

  test("has no name in TMPDIR for its temporary copy, so a kill leaves nothing there", async ({ onTestFinished }) => {
    const [{ path, content }, temporary] = [recorded("c73ed26-1"), newPath()];
    await nodeDisk.makeDirectory(temporary);
    vi.stubEnv("TMPDIR", temporary);
    onTestFinished(() => void vi.unstubAllEnvs());
    const opening = inspectLevelBackend(path);
    await opening;
    const names = readdirSync(temporary);
    agree([names, await readAndClose(opening)], [[], content]);
  });

  test("is not converted while another process uses it", async ({ onTestFinished }) => {
    const { path } = recorded("c73ed26-1");
    const hold = `const db = new (require("classic-level").ClassicLevel)(process.argv[1]);
      db.open().then(() => process.stdin.on("end", () => db.close()).resume() && console.log("open"))`;
    const user = spawn(process.execPath, ["-e", hold, path]);
    onTestFinished(() => void user.kill());
    await once(user.stdout, "data");
    const before = filesIn(path);
    await expect(openLevelBackend(path)).rejects.toThrow(/is in use by another process/);
    expect(filesIn(path)).toEqual(before);
  });

  test.each([
    "random values",
    "large values that compress a little",
    "values that compress to half",
    "JSON",
    "tiny values",
    "many leases",
  ])("does not grow by its conversion: %s", async (name) => {
    const [path, inUse] = [copyOf(join(recording, name)), readJson<number>(recording, `${name}.json`)];
    const converted = await openLevelBackend(path);
    await converted.close();
    // The native module of Snappy skips more bytes than that of LevelDB after it has found no match.
    expect(converted.inUseBytes).toBeLessThanOrEqual(name.startsWith("large") ? 1.02 * inUse : inUse);
  });
});
