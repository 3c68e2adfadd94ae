import { abortable } from "../../platform/abortable.ts";

const MAX_LISTED = 100_000;
const MAX_SMALL_BYTES = 1 << 20;

/**
 * The objects of an archive, without their compression and encryption. Members and commands use an archive only through this
 * interface. README.md describes the objects. A call that fails may still take effect, even much later.
 */
export interface Archive {
  /** For messages. */
  readonly url: string;
  /** Whether objects are encrypted. */
  readonly encrypts: boolean;
  /** Set if the private keys of this process do not decrypt what it encrypts. It says what to do. */
  readonly keyProblem?: string | undefined;
  /** Returns the next names in a folder that are greater than `after`, in ascending order. "" is the top. */
  list(folder: string, after: string): Promise<Page>;
  /**
   * Resolves when the storage says that the object is durable. It appears as a whole or not at all. Only names that end in `.gz` or
   * `.br` are compressed and encrypted. An encrypted object gets the ending `.age`.
   */
  put(path: string, content: AsyncIterable<Uint8Array>): Promise<Stored>;
  /** Reads the stored bytes, which needs no key, and returns their checksum. Throws BadObjectError if the object is missing. */
  checksum(path: string): Promise<string>;
  /** Throws BadObjectError if the object is missing or damaged. */
  get(path: string): AsyncIterable<Uint8Array>;
  /** Succeeds also if the object does not exist. */
  remove(path: string): Promise<void>;
}

export interface Page {
  /** Only the last page may be empty. */
  readonly names: readonly string[];
  readonly isLast: boolean;
}

export interface Stored {
  readonly path: string;
  /** The start of the SHA-256 of the stored bytes, in hexadecimal. */
  readonly checksum: string;
}

export const CHECKSUM_DIGITS = 32;
export const ENCRYPTED = ".age";

/** No private key of this process decrypts the object. */
export class WrongKeyError extends Error {
  override readonly name = "WrongKeyError";
}

/** Reading the object again would not help. */
export class BadObjectError extends Error {
  override readonly name = "BadObjectError";
  readonly path: string;

  constructor(path: string, problem: string) {
    super(`${path} ${problem}`);
    this.path = path;
  }
}

export async function* namesIn(archive: Archive, folder: string, after = ""): AsyncGenerator<string, void, undefined> {
  for (let last = after; ; ) {
    const { names, isLast } = await archive.list(folder, last);
    if (!isLast && names.length === 0) throw new Error(`${archive.url} ends the list of ${folder}/ before its end`);
    for (const name of names) {
      if (name <= last) throw new Error(`${archive.url} lists the names of ${folder}/ out of order`);
      last = name;
      yield name;
    }
    if (isLast) return;
  }
}

export async function listAll(archive: Archive, folder: string): Promise<string[]> {
  const names: string[] = [];
  for await (const name of namesIn(archive, folder)) {
    if (names.push(name) > MAX_LISTED)
      throw new Error(`${archive.url} has too many names in ${folder}/: check the URL`);
  }
  return names;
}

export async function putText(archive: Archive, path: string, text = ""): Promise<void> {
  async function* content() {
    if (text !== "") yield Buffer.from(text);
  }
  await archive.put(path, content());
}

export async function getSmall(archive: Archive, path: string): Promise<Buffer> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of archive.get(path)) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length > MAX_SMALL_BYTES) throw new BadObjectError(path, "is damaged: it is too large");
  }
  return bytes;
}

/** Returns an archive whose calls reject as soon as the signal is aborted, even if the store hangs. */
export function untilAborted(archive: Archive, signal: AbortSignal): Archive {
  const call = async <T>(work: () => Promise<T>): Promise<T> => {
    signal.throwIfAborted();
    return await abortable(work(), signal);
  };
  return {
    url: archive.url,
    encrypts: archive.encrypts,
    keyProblem: archive.keyProblem,
    list: (folder, after) => call(() => archive.list(folder, after)),
    put: (path, content) => call(() => archive.put(path, content)),
    checksum: (path) => call(() => archive.checksum(path)),
    remove: (path) => call(() => archive.remove(path)),
    async *get(path) {
      const chunks = archive.get(path)[Symbol.asyncIterator]();
      const next = () => call(() => chunks.next());
      try {
        for (let chunk = await next(); !chunk.done; chunk = await next()) yield chunk.value;
      } finally {
        await abortable(Promise.resolve(chunks.return?.()), signal);
      }
    },
  };
}
