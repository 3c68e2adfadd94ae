/** The system loads native modules only from files, so the single executable has to unpack its own. */
import { closeSync, existsSync, openSync, readSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { getAsset, getRawAsset } from "node:sea";
import { loadNativeFile, type NativeFiles, useNativeFiles } from "../../storage/native-module.ts";

/** No directory allowed to write and to execute a file. The message says what to do. */
export class UnpackError extends Error {}

/**
 * Loads the native modules, for `nativeModule` in all threads. Packages and the image have them in the folder native/ next
 * to the executable. Otherwise each is a file for a moment: in a temporary directory or, if none allows that, in the
 * first of `ownDirectories` that does. `prefix` selects packages by their names.
 */
export async function loadNativeModules(ownDirectories: () => Promise<readonly string[]>, prefix = ""): Promise<void> {
  const all: NativeFiles = JSON.parse(getAsset("native.json", "utf8"));
  const assets = Object.entries(all).filter(([name]) => name.startsWith(prefix));
  const refusals = new Map<string, string>();
  const loadIn = (directory: string, load: (directory: string, asset: string) => string): boolean => {
    try {
      useNativeFiles(Object.fromEntries(assets.map(([name, asset]) => [name, load(directory, asset)])));
      return true;
    } catch (error) {
      refusals.set(directory, reasonOf(error));
      return false;
    }
  };
  const installed = join(dirname(process.execPath), "native");
  if (existsSync(installed) && loadIn(installed, loadInstalled)) return;
  if ([tmpdir(), "/dev/shm"].some((directory) => loadIn(directory, loadUnpacked))) return;
  if ((await ownDirectories()).some((directory) => loadIn(existingPart(directory), loadUnpacked))) return;
  throw new UnpackError(
    [
      "quorate: cannot load its native modules, for which it needs a directory where it may write and execute a file:",
      ...[...refusals].map(([directory, reason]) => `  ${directory}: ${reason}`),
      "Set TMPDIR to such a directory. The Debian package and the container image need none.",
    ].join("\n"),
  );
}

function loadInstalled(directory: string, asset: string): string {
  const path = join(directory, asset);
  if (!hasContent(path, bytesOf(asset))) throw new Error(`${asset} belongs to another build`);
  loadNativeFile(path);
  return path;
}

/** Reads in pieces, because new memory for all modules would take milliseconds of each start. */
function hasContent(path: string, expected: Buffer): boolean {
  const piece = Buffer.allocUnsafeSlow(64 << 10);
  const file = openSync(path, "r");
  try {
    for (let at = 0; ; ) {
      const length = readSync(file, piece);
      if (length === 0) return at === expected.length;
      if (!piece.subarray(0, length).equals(expected.subarray(at, at + length))) return false;
      at += length;
    }
  } finally {
    closeSync(file);
  }
}

function loadUnpacked(directory: string, asset: string): string {
  // The global loads node:crypto only now, which takes milliseconds.
  const path = join(directory, `.quorate-${crypto.randomUUID()}.node`);
  try {
    writeFileSync(path, bytesOf(asset), { flag: "wx", mode: 0o500 });
    loadNativeFile(path);
  } finally {
    if (existsSync(path)) rmSync(path);
  }
  return path;
}

function bytesOf(asset: string): Buffer {
  return Buffer.from(getRawAsset(asset) as ArrayBuffer);
}

/** Returns the nearest ancestor that exists. A user who may create `path` may also write there. */
function existingPart(path: string): string {
  const whole = resolve(path);
  return existsSync(whole) ? whole : existingPart(dirname(whole));
}

function reasonOf(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  return message.includes("failed to map segment") ? "mounted with noexec" : message.replace(/, \w+ '.*'$/, "");
}
