import { describe, expect, test } from "vitest";
import { setRemovedAside } from "../../../../src/server/datadir/files/damaged-data.ts";
import { CURRENT, checkFaults, formerMember, INSTALLATIONS, repairTo, startOn } from "../installations.ts";
import { configWith, type Machine } from "../machine.ts";

const config = configWith();

test.each(INSTALLATIONS)("$name survives a crash or a full disk at any operation", (installation) =>
  checkFaults(installation, config, [CURRENT, CURRENT]),
);

describe("with a mount point", () => {
  async function mountedAt(directory: string): Promise<Machine> {
    const machine = await formerMember(config);
    const rename = machine.disk.rename.bind(machine.disk);
    machine.disk.rename = async (from, to) => {
      if (from.startsWith(`${directory}/`) === to.startsWith(`${directory}/`)) return await rename(from, to);
      throw Object.assign(new Error("EXDEV"), { code: "EXDEV" });
    };
    return machine;
  }

  test("at member/wal, the former log stays on that disk", async () => {
    const machine = await mountedAt("/a/member/wal");
    const aside = ["/a/damaged-1", "/a/member/wal/damaged-1"];
    expect(await repairTo(30, false)(machine, config, CURRENT)).toEqual({ startsAnew: true, aside });
    expect(await startOn(machine, config)).toBe("store 30, log 30");
  });

  test.each([
    ["a new store", repairTo(15, true)],
    ["a new log", repairTo(30, false)],
    ["a new id", ({ disk }: Machine) => setRemovedAside(disk, config)],
  ])("at member, a healing with %s is refused before it changes the data", async (_, run) => {
    const machine = await mountedAt("/a/member");
    const before = machine.disk.paths();
    await expect(run(machine, config, CURRENT)).rejects.toThrow("mount that file system at --data-dir itself");
    expect(machine.disk.paths().filter((path) => !path.startsWith("/a/incoming/"))).toEqual(before);
  });
});
