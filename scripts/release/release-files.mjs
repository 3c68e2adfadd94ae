/** What the tarball and the Debian package have in common. */
import { execFile } from "node:child_process";
import { chmodSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { load, root } from "../ensure.mjs";

/** Higher levels take several times as long, and save little. */
export const GZIP_LEVEL = 3;

export function source(path) {
  return readFileSync(join(root, path), "utf8");
}

export function put(path, content, mode = 0o644) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  chmodSync(path, mode);
}

/** Copies the executable and its native modules, which it then does not have to unpack, and adds its other names. */
export function putProgram(program, folder) {
  put(join(folder, "quorate"), readFileSync(join(program, "quorate")), 0o755);
  for (const name of readdirSync(join(program, "native"))) {
    put(join(folder, "native", name), readFileSync(join(program, "native", name)));
  }
  for (const name of ["etcd", "etcdctl", "etcdutl"]) symlinkSync("quorate", join(folder, name));
}

/** The doctor and the alerts name pages of the manual. `others` are further files to copy, which pages may link to. */
export async function putManual(folder, others = []) {
  const { copyManual } = await load("scripts/manual/copy.ts");
  const inFolders = ["docs", "monitoring"]
    .flatMap((top) => readdirSync(join(root, top), { recursive: true }).map((file) => `${top}/${file}`))
    .filter((file) => /\.\w+$/.test(file));
  copyManual(root, ["README.md", "CHANGELOG.md", "SECURITY.md", "bench/results.md", ...inFolders, ...others], folder);
}

/** Returns the output of a command. The error of a failed command contains its stderr. */
export async function outputOf(command, args, cwd) {
  const { stdout } = await promisify(execFile)(command, args, { cwd }).catch((error) => {
    throw error.code === "ENOENT" ? new Error(`${command} is missing. Install it, and try again.`) : error;
  });
  return stdout.trim();
}
