import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { plant } from "../simulator/mutants/bundle.ts";
import { FAULTS } from "./faults/table.ts";
import { nodeDisk } from "./inside/disk.ts";
import { type Orders, setOrders } from "./inside/orders.ts";
import { mistakes } from "./mistakes.ts";
import { planOf } from "./plan.ts";
import { root } from "./programs.ts";

const faults = Object.keys(FAULTS);

test("the README names every fault", () => {
  const readme = readFileSync(join(root, "test/chaos/README.md"), "utf8");
  expect(faults.filter((fault) => !readme.includes(`\`${fault}\``))).toEqual([]);
});

test.for(mistakes)("the place of $name exists once", (mistake) => {
  plant(mistake, readFileSync(join(root, mistake.file), "utf8"), mistake.file);
});

describe("the plan", () => {
  const plan = (seed: number, kinds = faults) => planOf({ seed, seconds: 60, members: undefined, faults: kinds });

  test("depends only on the seed", () => {
    expect(plan(1)).toEqual(plan(1));
    expect(plan(1)).not.toEqual(plan(2));
  });

  test("has every fault and both sizes within thirty seeds", () => {
    const plans = Array.from({ length: 30 }, (_, seed) => plan(seed));
    expect(new Set(plans.flatMap(({ steps }) => steps.map(({ fault }) => fault)))).toEqual(new Set(faults));
    expect(new Set(plans.map(({ members }) => members))).toEqual(new Set([3, 5]));
  });

  test("has what the wanted faults need, and no other faults", () => {
    const { steps, hasPeerTls, startsReleased } = plan(1, ["upgrade", "certificate-change"]);
    expect([hasPeerTls, startsReleased]).toEqual([true, true]);
    expect(new Set(steps.map(({ fault }) => fault))).toEqual(new Set(["upgrade", "certificate-change"]));
  });
});

describe("the test build", () => {
  const directory = mkdtempSync(join(tmpdir(), "quorate-chaos-"));
  mkdirSync(join(directory, "wal"));
  afterAll(() => rmSync(directory, { recursive: true }));

  async function logFile(name: string, orders: Orders) {
    setOrders({});
    const path = join(directory, "wal", name);
    const file = await nodeDisk.create(path);
    await file.allocate(4_096);
    setOrders(orders);
    return { file, onDisk: () => readFileSync(path, "latin1").slice(0, 4) };
  }

  test("keeps unsynced writes of the log from the kernel before a power loss", async () => {
    const { file, onDisk } = await logFile("cached", { 1: { kind: "write-cache", ms: 1 } });
    await file.write(Buffer.from("ab"), 0);
    expect(onDisk()).toBe("\0\0\0\0");
    await file.sync();
    expect(onDisk()).toBe("ab\0\0");
    await file.writeSynced(Buffer.from("cd"), 2);
    expect(onDisk()).toBe("abcd");
    await file.close();
  });

  test("has room in allocated files on a full disk", async () => {
    const { file, onDisk } = await logFile("full", { 2: { kind: "full-disk" } });
    await file.writeSynced(Buffer.from("abcd"), 0);
    expect(onDisk()).toBe("abcd");
    await expect(file.allocate(8_192)).rejects.toMatchObject({ code: "ENOSPC" });
    await file.close();
  });
});
