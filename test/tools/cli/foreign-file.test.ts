/** `quorate restore` with files that are no snapshots. Each test writes a file, because the name is part of the advice. */

import { execFileSync } from "node:child_process";
import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { beforeEach, expect, test } from "vitest";
import { temporaryDirectory } from "../../embed/fixtures.ts";
import { fillWithHistory, snapshotOf } from "./saved-state.ts";
import { typed } from "./terminal.ts";

const snapshot = await snapshotOf(fillWithHistory);

let root: string;
beforeEach(() => {
  root = temporaryDirectory();
});

/** Returns the error without the path of the directory. */
async function refusal(name: string, content?: Buffer | string, ...flags: string[]): Promise<string> {
  if (content !== undefined) await writeFile(join(root, name), content);
  const { code, out, err } = await typed(["restore", join(root, name), `--data-dir=${join(root, "new")}`, ...flags]);
  expect([code, out]).toEqual([1, ""]);
  expect(await readdir(root)).not.toContain("new");
  return err.replaceAll(`${root}/`, "");
}

test("a compressed snapshot: the printed command unpacks it", async () => {
  const message = await refusal("saved.db.gz", gzipSync(snapshot));
  expect(message).toBe(
    "Error: saved.db.gz is compressed with gzip: unpack it first with gzip -dc saved.db.gz > saved.db\n",
  );
  execFileSync("sh", ["-c", message.replace(/^.* first with /, "")], { cwd: root });
  expect(await readFile(join(root, "saved.db"))).toEqual(snapshot);
  expect(await refusal("my backup", gzipSync(snapshot), "--skip-hash-check")).toMatch(
    / with gzip -dc '.*my backup' > '.*my backup\.unpacked'\n$/,
  );
});

test("other compressions and archives are recognized by their first bytes", async () => {
  const tar = Buffer.alloc(2_048);
  tar.write("saved.db");
  tar.write("ustar", 257);
  const cases: readonly (readonly [string, Buffer, string])[] = [
    ["a.zst", Buffer.from("28b52ffd", "hex"), "is compressed with zstd: unpack it first with zstd -dc a.zst > a"],
    ["a.xz", Buffer.from("fd377a585a00", "hex"), "is compressed with xz: unpack it first with xz -dc a.xz > a"],
    ["a.bz2", Buffer.from("BZh91AY&SY"), "is compressed with bzip2: unpack it first with bzip2 -dc a.bz2 > a"],
    ["a.lz4", Buffer.from("04224d18", "hex"), "is compressed with lz4: unpack it first with lz4 -dc a.lz4 > a"],
    ["a.zip", Buffer.from("PK\x03\x04"), "is a zip archive: unpack it first with unzip a.zip"],
    ["a.tar", tar, "is a tar archive: unpack it first with tar -xf a.tar"],
    ["a.tgz", gzipSync(tar), "is a tar archive, compressed with gzip: unpack it first with tar -xf a.tgz"],
  ];
  for (const [name, content, message] of cases)
    expect(await refusal(name, content)).toBe(`Error: ${name} ${message}\n`);
});

test("texts are quoted, without control characters", async () => {
  const advice = "not a snapshot. If it is the error message of a server, download the snapshot again. It begins with:";
  const cases: readonly (readonly [string, string, string])[] = [
    ["<!DOCTYPE html>\n<title>502</title>", "an HTML page", "<!DOCTYPE html> <title>502</title>"],
    ['<?xml version="1.0"?><Error/>', "an XML document", '<?xml version="1.0"?><Error/>'],
    ['{"code": 5}\n', "JSON", '{"code": 5}'],
    ["404 \u009b2J page not found", "a text", "404 2J page not found"],
  ];
  for (const [content, kind, excerpt] of cases) {
    expect(await refusal("page.db", content)).toBe(`Error: page.db is ${kind}, ${advice} ${excerpt}\n`);
  }
  const utf16 = Buffer.from(`\ufeff${snapshot.toString("latin1")}`, "utf16le");
  expect(await refusal("shell.db", utf16)).toMatch(/^Error: shell\.db was saved as text, which destroys a snapshot /);
});

test("directories and pipes", async () => {
  await mkdir(join(root, "etcd"));
  expect(await refusal("etcd")).toBe(
    "Error: etcd is a directory, not a snapshot file: for the data directory of a stopped etcd, use quorate import; for an archive, write file:///DIRECTORY\n",
  );
  execFileSync("mkfifo", [join(root, "pipe")]);
  expect(await refusal("pipe")).toMatch(/^Error: pipe is not a regular file: save the snapshot to a file first/);
});
