/** Root runs commands on the files of a member that has its own user. */
import fs from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { openDirectory } from "../../src/archive/thread/directory.ts";
import { giveEntries } from "../../src/platform/process/file-owner.ts";
import { temporaryDirectory } from "../embed/fixtures.ts";
import { quorate } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";
import { snapshotOf } from "./saved-state.ts";
import { typed } from "./terminal.ts";

const USER = 4_321;

function folderOfUser(path = temporaryDirectory()): string {
  fs.mkdirSync(path, { recursive: true });
  fs.chownSync(path, USER, USER);
  return path;
}

const namesIn = (folder: string): string[] => fs.readdirSync(folder, { recursive: true, encoding: "utf8" });
const foreignIn = (folder: string): string[] =>
  namesIn(folder).filter((name) => fs.lstatSync(join(folder, name)).uid !== USER);

async function restore(...flags: string[]): Promise<void> {
  const file = join(temporaryDirectory(), "saved.db");
  fs.writeFileSync(file, await snapshotOf(() => undefined));
  const { code, err } = await typed(["restore", file, ...flags]);
  expect(code, err).toBe(0);
  expect(err).toContain(`belong to the user with id ${USER}`);
}

test("a restore gives what it has created, and nothing else, to the owner of the directory", async () => {
  const [home, wal] = [folderOfUser(), folderOfUser()];
  fs.writeFileSync(join(home, "secret"), "");
  await restore(`--data-dir=${home}/deep/data`, `--wal-dir=${wal}`);
  expect([foreignIn(home), foreignIn(wal)]).toEqual([["secret"], []]);
});

test("commands that change a stopped member refuse, and those that read it leave nothing", async () => {
  const data = folderOfUser();
  await restore(`--data-dir=${data}`);
  const before = namesIn(data);
  for (const words of [
    ["heal", `--data-dir=${data}`, `--log-outputs=${data}/log`],
    ["rebuild", `--data-dir=${data}`, `--endpoints=unix://${data}/none`],
    ["defrag", `--data-dir=${data}`],
    ["adopt", "--back", data],
  ]) {
    expect(await run(quorate, words), words[0]).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`id ${USER}`),
    });
  }
  for (const name of ["inspect", "status", "hashkv"])
    expect(await typed([name, data]), name).toMatchObject({ code: 0 });
  expect([namesIn(data), foreignIn(data)]).toEqual([before, []]);
});

test.each([".parts", "0123456789abcdef"])("new objects of an archive go to the owner of %s", async (folder) => {
  const root = temporaryDirectory();
  folderOfUser(join(root, folder));
  await openDirectory(root).put("new/folder/object", Readable.from([Buffer.from("x")]));
  expect(foreignIn(root)).toEqual([]);
});

test("a member that runs as root keeps its archive from the owner of the mount", async () => {
  const root = folderOfUser();
  await openDirectory(root).put("object", Readable.from([Buffer.from("x")]));
  expect(foreignIn(root)).toEqual(namesIn(root));
});

test("new and renewed certificates stay with the owner of their directory", async () => {
  const dir = folderOfUser();
  for (const words of [["m1=db1", "--client=app"], ["--renew"], ["--rotate-ca=trust"]]) {
    expect(await typed(["certs", "--dir", dir, ...words])).toMatchObject({ code: 0 });
    expect(foreignIn(dir)).toEqual([]);
  }
});

test("a link does not give away a file of root", () => {
  const [home, other] = [folderOfUser(), temporaryDirectory()];
  for (const name of ["a", "b"]) fs.writeFileSync(join(other, name), "");
  fs.symlinkSync(other, join(home, "soft"));
  fs.linkSync(join(other, "a"), join(home, "hard"));
  expect(giveEntries(home, ["soft", "hard"])).toBe(false);
  expect(foreignIn(other)).toEqual(["a", "b"]);
});
