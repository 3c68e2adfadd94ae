import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, describe, expect, test } from "vitest";
import { engineFlags } from "../../../scripts/cluster/engine-flags.ts";
import { sizeFlags, thisEngine, tuningFlags } from "../../../src/platform/process/engine-flags.ts";
import { memoryOfMachine } from "../../../src/platform/process/machine-memory.ts";

const bin = fileURLToPath(new URL("../../../bin", import.meta.url));
const GIB = 1024 ** 3;
const roots: string[] = [];
afterEach(() => {
  for (const root of roots.splice(0)) rmSync(root, { recursive: true });
});

/** Returns the flag if /proc and /sys contain these files. The shell must compute the same sizes as the program. */
function heapLimit(files: Readonly<Record<string, string>>, nodeOptions = ""): string {
  const root = mkdtempSync(join(tmpdir(), "quorate-heap-"));
  roots.push(root);
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`);
  }
  const memoryBytes = memoryOfMachine(root);
  const flags = (options: string) => sizeFlags({ ...thisEngine(options), memoryBytes });
  const script = '. "$0/heap-sizes.sh"; print_heap_sizes "$1" || echo unknown';
  const { stdout, stderr } = spawnSync("sh", ["-c", script, bin, root], { encoding: "utf8" });
  expect(stderr + stdout).toBe(`${memoryBytes === undefined ? "unknown" : flags("").join(" ")}\n`);
  return flags(nodeOptions)[1] ?? "";
}

function machine(bytes: number): Record<string, string> {
  return { "proc/meminfo": `MemTotal:       ${bytes / 1024} kB\nMemFree:        1 kB` };
}

describe("the heap limit of a member", () => {
  test.each([
    [1 / 32, 16],
    [1 / 4, 128],
    [511 / 1_024, 255],
    [1 / 2, 256],
    [1_023 / 1_024, 511],
    [1, 512],
    [4, 2_048],
    [6, 2_048],
    [24, 6_144],
  ])("with %d GiB of memory it is %d MiB", (gib, mib) => {
    expect(heapLimit(machine(gib * GIB))).toBe(`--max-old-space-size=${mib}`);
  });

  test("cgroup v2: the lowest limit of the cgroup and its ancestors applies", () => {
    const files = {
      ...machine(24 * GIB),
      "proc/self/cgroup": "0::/system.slice/quorate.service",
      "sys/fs/cgroup/system.slice/quorate.service/memory.max": "max",
      "sys/fs/cgroup/system.slice/memory.max": String(2 * GIB),
    };
    expect(heapLimit(files)).toBe("--max-old-space-size=1024");
    const high = "sys/fs/cgroup/system.slice/quorate.service/memory.high";
    expect(heapLimit({ ...files, [high]: "max" })).toBe("--max-old-space-size=1024");
    expect(heapLimit({ ...files, [high]: String(GIB) })).toBe("--max-old-space-size=512");
  });

  test("cgroup v1: in a container, the limit at the root of the mounted tree applies, because the path is that of the host", () => {
    const files = {
      ...machine(24 * GIB),
      "proc/self/cgroup": "5:cpu,cpuacct:/docker/ab12\n4:memory:/docker/ab12\n0::/",
      "sys/fs/cgroup/memory/memory.limit_in_bytes": String(GIB),
    };
    expect(heapLimit(files)).toBe("--max-old-space-size=512");
    files["sys/fs/cgroup/memory/memory.limit_in_bytes"] = "9223372036854771712";
    expect(heapLimit(files)).toBe("--max-old-space-size=6144");
  });

  test("NODE_OPTIONS takes precedence, and V8's default applies if the size of the memory is unknown", () => {
    expect(heapLimit(machine(GIB), "--enable-source-maps --max-old-space-size=300")).toBe("");
    expect(heapLimit(machine(GIB), "--max_old_space_size=300")).toBe("");
    expect(heapLimit({})).toBe("");
  });

  test("programs that start bin/quorate with node get the same flags", () => {
    expect(engineFlags(join(bin, "quorate"))).toContainEqual(expect.stringMatching(/^--max-old-space-size=\d+$/));
  });
});

describe("the flags of bin/quorate", () => {
  const flagsFor = (version: string) => tuningFlags({ ...thisEngine(""), version });

  test("this version of Node accepts them without a warning", () => {
    const flags = engineFlags(join(bin, "quorate"));
    const { status, stdout, stderr } = spawnSync(process.execPath, [...flags, "-p", "1"], { encoding: "utf8" });
    expect({ status, stdout, stderr }).toEqual({ status: 0, stdout: "1\n", stderr: "" });
  });

  test.runIf(process.platform === "linux")("a version that was not tested with them only gets the heap limit", () => {
    expect(flagsFor("v99.0.0")).toEqual([]);
    for (const major of [20, 22, 24, 26])
      expect(flagsFor(`v${major}.19.0`)).toContain("--no-allocation-site-pretenuring");
  });
});
