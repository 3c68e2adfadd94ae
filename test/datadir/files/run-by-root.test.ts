import fs from "node:fs";
import { expect, test } from "vitest";
import { whyNotAsRoot } from "../../../src/datadir/files/run-by-root.ts";
import { isRoot } from "../../../src/platform/process/file-owner.ts";
import { temporaryDirectory } from "../../embed/fixtures.ts";

const USER = 4_321;
const MEMBER = ["member/", "member/state/", "member/state/table/", "member/state/1.seg", "wal/"];

test.runIf(isRoot()).each<[string, string[], string[], boolean]>([
  ["only files of the user", MEMBER, [], true],
  ["a lost+found of root", MEMBER, ["wal/lost+found/"], true],
  ["a file of root in the store", MEMBER, ["member/state/table/CURRENT"], false],
  ["a file of root in the log", MEMBER, ["wal/1.wal"], false],
  ["no member", ["wal/"], [], false],
])("whether root is refused in a user's directory with %s", (_, ofUser, ofRoot, isRefused) => {
  const dataDir = temporaryDirectory();
  for (const name of [...ofUser, ...ofRoot]) {
    if (name.endsWith("/")) fs.mkdirSync(`${dataDir}/${name}`);
    else fs.writeFileSync(`${dataDir}/${name}`, "");
  }
  for (const name of ["", ...ofUser]) fs.chownSync(`${dataDir}/${name}`, USER, USER);
  expect(whyNotAsRoot({ dataDir, walDir: `${dataDir}/wal` }) !== undefined).toBe(isRefused);
});
