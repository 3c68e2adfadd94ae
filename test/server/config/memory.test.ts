import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type Config, parseConfig } from "../../../src/server/config/config.ts";
import { DEFAULT_LIMITS } from "../../../src/server/config/limits.ts";
import { root } from "../../support/cluster.ts";
import { withFolder } from "../../support/harness.ts";

const MIB = 2 ** 20;

function configIn(mib: number, ...words: string[]): Config {
  return (parseConfig(words, {}, () => "", undefined, mib * MIB) as { config: Config }).config;
}

test.each([
  ["268435456", 256 * MIB],
  ["256MiB", 256 * MIB],
  ["256Mi", 256 * MIB],
  ["256m", 256 * MIB],
  ["1.5 GB", 1.5e9],
  ["0", 4_096 * MIB],
])("--memory-limit=%s", (value, memoryBytes) => {
  expect(configIn(4_096, `--memory-limit=${value}`)).toMatchObject({ memoryBytes, warnings: [] });
});

test("a wrong limit is refused", () => {
  for (const value of ["much", "-1G", "50%", "1iB", "99999999T"]) {
    expect(() => configIn(4_096, `--memory-limit=${value}`)).toThrow("not a size such as 512MiB");
  }
  expect(() => configIn(4_096, "--memory-limit=512")).toThrow("is 512 bytes, and no member runs in less than 128 MiB");
});

test("a container that is too small gets a warning", () => {
  expect(configIn(64).warnings).toEqual([
    expect.stringMatching(/has 64 MiB, and needs 256 MiB.*space exceeded.*container/),
  ]);
  expect(configIn(512, "--memory-limit=1G")).toMatchObject({
    memoryBytes: 512 * MIB,
    warnings: [expect.stringContaining("using 512 MiB")],
  });
});

test("shares grow with the memory, up to their largest values", () => {
  expect([256, 1_024].map((mib) => configIn(mib).limits.readBytes / MIB)).toEqual([32, 128]);
  expect(configIn(40_960).limits).toEqual(DEFAULT_LIMITS);
});

test.each([64, 256, 1_024, 16_384])("with %d MiB, each queue has room for what the one before it admits", (mib) => {
  for (const words of [[], [`--max-request-bytes=${10 * MIB}`]]) {
    const { limits, maxRequestBytes } = configIn(mib, ...words);
    expect(limits.connectionReceivingBytes).toBeGreaterThan(
      limits.pendingProposalBytes / 2 + limits.memberReceivingBytes / 4,
    );
    expect(limits.readBytes / 2).toBeGreaterThan(maxRequestBytes);
    expect(limits.raftUncommittedBytes).toBeGreaterThan(3 * (limits.submittedProposalBytes + maxRequestBytes));
    expect(limits.peerQueueBytes).toBeGreaterThan(limits.raftInflightBytes + maxRequestBytes);
    expect(limits.stagedBytes).toBeGreaterThan(2 * limits.flushAtBytes);
  }
});

test("the launcher sizes the heap by the flag, the variable or the file", () =>
  withFolder(async (folder) => {
    const file = join(folder, "config.yml");
    writeFileSync(file, "memory-limit: 256Mi\n");
    const flags = (words: string[], env = {}): string =>
      String(
        execFileSync(join(root, "bin/engine-flags.sh"), ["--sizes", ...words], {
          env: { QUORATE_NODE: process.execPath, ...env },
        }),
      );
    const sizes = "--max-semi-space-size=4 --max-old-space-size=128\n";
    expect(flags(["--memory-limit", "256MiB"])).toContain(sizes);
    expect(flags([], { ETCD_MEMORY_LIMIT: "256M" })).toContain(sizes);
    expect(flags([`--config-file=${file}`, "--memory-limit=1G"])).toContain(sizes);
    expect(flags([], { ETCD_CONFIG_FILE: file })).toContain(sizes);
    expect(flags([], { NODE_OPTIONS: "--max_old_space_size=300" })).not.toContain("old-space");
    expect(flags(["--memory-limit=much"])).toBe(flags([]));
  }));
