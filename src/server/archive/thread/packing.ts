/** Compresses and encrypts objects. The endings of a name say how. */
import { createHash } from "node:crypto";
import { type Duplex, pipeline, Readable } from "node:stream";
import zlib from "node:zlib";
import { type Archive, BadObjectError, CHECKSUM_DIGITS, ENCRYPTED, WrongKeyError } from "../archive.ts";
import type { Storage } from "./storage.ts";

export interface Keys {
  readonly recipients: readonly string[];
  readonly identities: readonly string[];
}

type Bytes = AsyncIterable<Uint8Array>;

const chunkSize = 256 << 10;
const { BROTLI_PARAM_QUALITY, BROTLI_PARAM_LGWIN } = zlib.constants;

/** Every machine can unpack gzip. The log has Brotli, whose fastest level needs a fraction of the time. */
const isGzip = (path: string): boolean => /\.gz(\.age)?$/.test(path);
const isPacked = (path: string): boolean => /\.(gz|br)(\.age)?$/.test(path);

function through(content: Bytes, transform: Duplex): Bytes {
  // The reader of the result gets the error.
  return pipeline(Readable.from(content, { objectMode: false }), transform, () => undefined);
}

function asWebStream(content: Bytes): ReadableStream<Uint8Array> {
  const chunks = content[Symbol.asyncIterator]();
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: async () => void (await chunks.return?.()),
  });
}

/** Throws if a key is invalid. */
async function openAge({ recipients, identities }: Keys) {
  const age = await import("age-encryption");
  const [encrypter, decrypter] = [new age.Encrypter(), new age.Decrypter()];
  const add = (what: string, work: () => void): void => {
    try {
      work();
    } catch {
      // The library's message would quote a private key.
      throw new Error(`${what} is no valid key of age: copy it again from the output of age-keygen`);
    }
  };
  for (const recipient of recipients) add(`the recipient ${recipient}`, () => encrypter.addRecipient(recipient));
  for (const identity of identities) add("a line of the identity file", () => decrypter.addIdentity(identity));
  return { encrypter, decrypter };
}

export interface Packed extends Pick<Archive, "list" | "put" | "get" | "checksum" | "remove"> {
  keyProblem(): Promise<string | undefined>;
}

const isWrongKey = (error: unknown): boolean => error instanceof Error && error.message.includes("no identity matched");

export async function packed(storage: Storage, keys: Keys): Promise<Packed> {
  const age = keys.recipients.length + keys.identities.length > 0 ? await openAge(keys) : undefined;

  async function decrypted(path: string, content: Bytes): Promise<Bytes> {
    if (!path.endsWith(ENCRYPTED)) return content;
    if (age === undefined || keys.identities.length === 0) {
      throw new WrongKeyError(
        "the archive is encrypted: name the file with its private key in --archive-identity-file",
      );
    }
    return await age.decrypter.decrypt(asWebStream(content)).catch((error: unknown) => {
      if (!isWrongKey(error)) throw error;
      throw new WrongKeyError(
        `no key of --archive-identity-file decrypts ${path}: add the key that the cluster had then; a member reads the file only at its start`,
      );
    });
  }

  async function store(path: string, content: Bytes) {
    const hash = createHash("sha256");
    async function* hashed(): Bytes {
      for await (const chunk of content) {
        hash.update(chunk);
        yield chunk;
      }
    }
    await storage.put(path, hashed());
    return { path, checksum: hash.digest("hex").slice(0, CHECKSUM_DIGITS) };
  }

  return {
    ...storage,
    async keyProblem() {
      if (age === undefined || keys.recipients.length === 0 || keys.identities.length === 0) return undefined;
      try {
        await age.decrypter.decrypt(await age.encrypter.encrypt("probe"));
        return undefined;
      } catch (error) {
        if (!isWrongKey(error))
          return `the keys of --archive-recipient cannot be used: ${error instanceof Error ? error.message : error}`;
        return "no key of --archive-identity-file decrypts what --archive-recipient encrypts: add the recipient's private key to the file, or use the recipient that `age-keygen -y FILE` prints";
      }
    },
    async checksum(path) {
      const hash = createHash("sha256");
      for await (const chunk of storage.get(path)) hash.update(chunk);
      return hash.digest("hex").slice(0, CHECKSUM_DIGITS);
    },
    async put(path, content) {
      if (!isPacked(path)) return await store(path, content);
      const params = { [BROTLI_PARAM_QUALITY]: 0, [BROTLI_PARAM_LGWIN]: 20 };
      const compressor = isGzip(path)
        ? zlib.createGzip({ level: 1, chunkSize })
        : zlib.createBrotliCompress({ params, chunkSize });
      const compressed = through(content, compressor);
      try {
        if (age === undefined || keys.recipients.length === 0) return await store(path, compressed);
        return await store(path + ENCRYPTED, await age.encrypter.encrypt(asWebStream(compressed)));
      } finally {
        compressor.destroy();
      }
    },
    async *get(path) {
      if (!isPacked(path)) return yield* storage.get(path);
      const source = storage.get(path)[Symbol.asyncIterator]();
      /** An error of the storage says nothing about the content. */
      let failure: { readonly error: unknown } | undefined;
      const next = () =>
        source.next().catch((error: unknown) => {
          failure = { error };
          throw error;
        });
      try {
        const content = await decrypted(path, { [Symbol.asyncIterator]: () => ({ next }) });
        yield* through(
          content,
          isGzip(path) ? zlib.createGunzip({ chunkSize }) : zlib.createBrotliDecompress({ chunkSize }),
        );
      } catch (error) {
        if (failure !== undefined || error instanceof WrongKeyError) throw failure?.error ?? error;
        throw new BadObjectError(path, `is damaged: ${error instanceof Error ? error.message : error}`);
      } finally {
        await source.return?.();
      }
    },
  };
}
