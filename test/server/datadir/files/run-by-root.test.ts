import fs from "node:fs";
import { describe, expect, test, vi } from "vitest";
import { isRoot } from "../../../../src/platform/process/file-owner.ts";
import { changeAsOwner, whyNotAsRoot } from "../../../../src/server/datadir/files/run-by-root.ts";
import { temporaryDirectory } from "../../../embed/fixtures.ts";

const USER = 4_321;
const MEMBER = ["member/", "member/state/", "member/state/table/", "member/state/1.seg", "wal/"];

test.runIf(process.getuid?.() === 0).each<[string, string[], string[], boolean]>([
  ["only files of the user", MEMBER, [], true],
  ["a lost+found of root", MEMBER, ["wal/lost+found/"], true],
  ["a file of root in the store", MEMBER, ["member/state/table/CURRENT"], false],
  ["a file of root in the log", MEMBER, ["wal/1.wal"], false],
  ["no member", ["wal/"], [], false],
])("whether root is warned in a user's directory with %s", (_, ofUser, ofRoot, isWarned) => {
  const dataDir = temporaryDirectory();
  for (const name of [...ofUser, ...ofRoot]) {
    if (name.endsWith("/")) fs.mkdirSync(`${dataDir}/${name}`);
    else fs.writeFileSync(`${dataDir}/${name}`, "");
  }
  for (const name of ["", ...ofUser]) fs.chownSync(`${dataDir}/${name}`, USER, USER);
  expect(whyNotAsRoot({ dataDir, walDir: `${dataDir}/wal` }) !== undefined).toBe(isWarned);
});

describe.runIf(process.getuid?.() === 0)("a change of another user's data", () => {
  /** The data has a link to a file that only root and its group may write. */
  function dataBelow(parentMode: number) {
    const parent = temporaryDirectory();
    fs.chmodSync(parent, parentMode);
    const [dataDir, member, ofRoot] = [`${parent}/data`, `${parent}/data/member`, `${parent}/file`];
    fs.mkdirSync(member, { recursive: true });
    for (const path of [dataDir, member]) fs.chownSync(path, USER, USER);
    fs.writeFileSync(ofRoot, "");
    fs.chmodSync(ofRoot, 0o660);
    fs.symlinkSync(ofRoot, `${member}/link`);
    return { place: { dataDir, walDir: `${member}/wal` }, member, ofRoot };
  }

  test("has only the rights of that user, also in other threads", async () => {
    const { place, member } = dataBelow(0o755);
    const change = changeAsOwner(place, expect.unreachable, async () => {
      await fs.promises.writeFile(`${member}/new`, "");
      expect(fs.statSync(`${member}/new`)).toMatchObject({ uid: USER, gid: USER });
      await fs.promises.writeFile(`${member}/link`, "x");
    });
    await expect(change).rejects.toMatchObject({ code: "EACCES", path: `${member}/link` });
    expect(isRoot()).toBe(true);
  });

  test("gives the files back, also after a failure, if only root can reach them", async () => {
    const { place, member, ofRoot } = dataBelow(0o700);
    const warn = vi.fn();
    const change = changeAsOwner(place, warn, async () => {
      fs.writeFileSync(`${member}/new`, "");
      throw new Error("failed");
    });
    await expect(change).rejects.toThrow("failed");
    expect([fs.statSync(`${member}/new`).uid, fs.statSync(ofRoot).uid]).toEqual([USER, 0]);
    expect(warn).toHaveBeenCalledWith(expect.stringContaining(`chown -R ${USER}:${USER}`));
  });

  test("stays root if the member has files of root", async () => {
    const { place, member } = dataBelow(0o755);
    fs.writeFileSync(`${member}/old`, "");
    expect(await changeAsOwner(place, expect.unreachable, async () => isRoot())).toBe(true);
  });
});
