import { createPrivateKey, type KeyObject, randomUUID, X509Certificate } from "node:crypto";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { codeOf } from "../../../../../storage/is-error.ts";
import { giveDirectory, giveFile, otherOwner } from "../../../../platform/process/file-owner.ts";
import { decodeLoosely } from "../../../../platform/text-encoding.ts";
import { messageOf } from "../../failure.ts";

export const SECRET = 0o600;
export const PUBLIC = 0o644;

/** The directory of `quorate certs`. It collects changes until `save`, so that a refused request changes nothing. */
export class Folder {
  readonly dir: string;
  readonly #changes: (() => void)[] = [];

  constructor(dir: string) {
    this.dir = dir;
  }

  path(file: string): string {
    return join(this.dir, file);
  }

  /** Whether the file is on disk. Throws if the user may not know. */
  has(file: string): boolean {
    return fs.statSync(this.path(file), { throwIfNoEntry: false }) !== undefined;
  }

  /** Returns the names of the subfolders that have this file. */
  foldersWith(file: string): string[] {
    const names = this.has(".") ? fs.readdirSync(this.dir).sort() : [];
    return names.filter((name) => fs.statSync(this.path(name)).isDirectory() && this.has(`${name}/${file}`));
  }

  text(file: string): string {
    return decodeLoosely(fs.readFileSync(this.path(file)));
  }

  /** Returns the first certificate of a bundle. */
  certificate(file: string): X509Certificate {
    return this.#parse(file, "certificate", (pem) => new X509Certificate(pem));
  }

  key(file: string): KeyObject {
    return this.#parse(file, "private key without a pass phrase", createPrivateKey);
  }

  #parse<T>(file: string, what: string, parse: (pem: Buffer) => T): T {
    const pem = fs.readFileSync(this.path(file));
    try {
      return parse(pem);
    } catch (error) {
      throw new Error(`${this.path(file)} holds no ${what} (${messageOf(error)}): restore that file`);
    }
  }

  /** Leaves an existing file as it is. */
  add(file: string, content: string | Buffer, mode: number): void {
    if (!this.has(file)) this.#changes.push(() => write(this.path(file), content, mode, moveToFreeName));
  }

  replace(file: string, content: string, mode: number): void {
    const move = this.has(file) ? fs.renameSync : moveToFreeName;
    this.#changes.push(() => write(this.path(file), content, mode, move));
  }

  /** Never overwrites a file. */
  rename(from: string, to: string): void {
    this.#changes.push(() => {
      refuseExisting(this.path(to));
      fs.renameSync(this.path(from), this.path(to));
      syncDirectory(this.dir);
    });
  }

  remove(file: `${string}.crt`): void {
    this.#changes.push(() => {
      fs.rmSync(this.path(file));
      syncDirectory(this.dir);
    });
  }

  /** Makes the changes in their order, each completely or not at all. Fails if another process has created one of the new files. */
  save(): void {
    fs.mkdirSync(this.dir, { recursive: true, mode: 0o755 });
    for (const change of this.#changes) change();
  }
}

function write(path: string, content: string | Buffer, mode: number, move: (from: string, to: string) => void): void {
  const written = `${path}.${randomUUID()}`;
  const folder = dirname(path);
  // Under sudo, the files must stay usable for their user.
  const owner = otherOwner(path, folder, dirname(folder));
  const isNewFolder = fs.mkdirSync(folder, { recursive: true, mode: 0o700 }) !== undefined;
  if (isNewFolder && owner !== undefined) giveDirectory(folder, owner);
  try {
    const file = fs.openSync(written, "wx", mode);
    try {
      // Whatever the umask, a member must be able to read a certificate that another user has renewed.
      fs.fchmodSync(file, mode);
      if (owner !== undefined) giveFile(file, owner);
      fs.writeFileSync(file, content, { flush: true });
    } finally {
      fs.closeSync(file);
    }
    move(written, path);
  } finally {
    fs.rmSync(written, { force: true });
  }
  syncDirectory(dirname(path));
}

function moveToFreeName(from: string, to: string): void {
  try {
    fs.linkSync(from, to);
  } catch {
    // The name is taken, or the file system has no hard links.
    refuseExisting(to);
    fs.renameSync(from, to);
  }
}

function refuseExisting(path: string): void {
  if (fs.existsSync(path)) throw new Error(`${path} already exists, and was not overwritten: run the command again`);
}

function syncDirectory(path: string): void {
  if (process.platform === "win32") return;
  const descriptor = fs.openSync(path, "r");
  try {
    fs.fsyncSync(descriptor);
  } catch (error) {
    // Some shared folders cannot sync a directory.
    if (codeOf(error) !== "EINVAL") throw error;
  } finally {
    fs.closeSync(descriptor);
  }
}
