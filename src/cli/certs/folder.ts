import { createPrivateKey, type KeyObject, randomUUID, X509Certificate } from "node:crypto";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { messageOf } from "../etcdctl/failure.ts";

export const SECRET = 0o600;
export const PUBLIC = 0o644;

interface Change {
  readonly content: string;
  readonly mode: number;
  readonly replaces: boolean;
}

/** The directory of `quorate certs`. It collects changes until `save`, so that a refused request changes nothing. */
export class Folder {
  readonly dir: string;
  readonly #changes = new Map<string, Change>();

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
  add(file: string, content: string, mode: number): void {
    if (!this.has(file)) this.#changes.set(file, { content, mode, replaces: false });
  }

  replace(file: string, content: string, mode: number): void {
    this.#changes.set(file, { content, mode, replaces: this.has(file) });
  }

  /** A running member never reads half of a replaced file. Fails if another process has created one of the new files. */
  save(): void {
    fs.mkdirSync(this.dir, { recursive: true, mode: 0o755 });
    for (const [file, { content, mode, replaces }] of this.#changes) {
      const path = this.path(file);
      const written = replaces ? `${path}.${randomUUID()}` : path;
      fs.mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
      fs.writeFileSync(written, content, { mode, flag: "wx", flush: true });
      // Whatever the umask, a member must be able to read a certificate that another user has renewed.
      fs.chmodSync(written, mode);
      if (replaces) fs.renameSync(written, path);
    }
  }
}
