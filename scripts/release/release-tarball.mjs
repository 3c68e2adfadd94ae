/** The tarball of a release, and its checksum. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { GZIP_LEVEL, outputOf, put, putManual, putProgram, source } from "./release-files.mjs";

/** `program` is the folder of the executable. Returns the paths of the new files, which are in `work`. */
export async function writeTarball({ program, version, work }) {
  const name = `quorate-${version}-linux-${process.arch}`;
  const folder = join(work, name);
  putProgram(program, folder);
  await putManual(folder, ["LICENSE"]);
  put(join(folder, "quorate.service"), source("systemd/quorate.service"));
  put(join(folder, "quorate.yaml"), source("packaging/quorate.yaml"));
  for (const file of ["LICENSES.txt", "quorate.cdx.json"]) put(join(folder, file), readFileSync(join(program, file)));

  const tarball = `${name}.tar.gz`;
  const options = ["--owner=root:0", "--group=root:0", "--sort=name", `--use-compress-program=gzip -${GZIP_LEVEL}`];
  await outputOf("tar", ["--create", ...options, "--file", tarball, name], work);
  const path = join(work, tarball);
  put(`${path}.sha256`, `${createHash("sha256").update(readFileSync(path)).digest("hex")}  ${tarball}\n`);
  return [path, `${path}.sha256`];
}
