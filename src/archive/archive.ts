/**
 * The objects of an archive, without their compression and encryption. Members and commands use an archive only through this
 * interface. README.md describes the objects. A call that fails may still take effect, even much later.
 */
export interface Archive {
  /** For messages. */
  readonly url: string;
  /** Returns the next names in a folder that are greater than `after`, in ascending order. Empty at the end. "" is the top. */
  list(folder: string, after: string): Promise<readonly string[]>;
  /**
   * Resolves when the object is durable. It appears as a whole or not at all. An encrypted object gets the ending `.age`.
   * A directory rejects with BadObjectError if it lacks the object `follows`, because a mount can come and go.
   */
  put(path: string, content: AsyncIterable<Uint8Array>, follows?: string): Promise<void>;
  /** Throws BadObjectError if the object is missing or damaged. */
  get(path: string): AsyncIterable<Uint8Array>;
  /** Succeeds also if the object does not exist. */
  remove(path: string): Promise<void>;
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
  for (let names = await archive.list(folder, after); names.length > 0; ) {
    yield* names;
    names = await archive.list(folder, names.at(-1) as string);
  }
}
