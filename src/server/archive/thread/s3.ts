/** An archive in a bucket. A status of 200 proves nothing, because any web server sends it, so the fields of each answer are checked. */
import { createHash } from "node:crypto";
import type { Readable } from "node:stream";
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  type GetObjectOutput,
  PutObjectCommand,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { BadObjectError } from "../archive.ts";
import { StoreError } from "./s3-errors.ts";
import { lister } from "./s3-list.ts";
import { type Patience, Session } from "./s3-session.ts";
import { type Exchange, WrongAnswerError } from "./s3-transport.ts";
import { inChunksOf, MISSING, type Storage } from "./storage.ts";

/** An object has at most 10,000 parts, so it can have 80 GB. Cloudflare R2 needs parts of equal size. */
const PART_BYTES = 8 << 20;
const SMALL_BYTES = 64 << 10;
const COLD =
  "is in cold storage (InvalidObjectState): bring it back with `aws s3api restore-object`, and exclude the archive from the bucket's transition rules";

const bodyOf = (Body: Buffer) => ({ Body, ContentMD5: createHash("md5").update(Body).digest("base64") });
const hasCode = (error: unknown, code: string): boolean => error instanceof StoreError && error.code === code;

function required(name: string, value: string | undefined): string {
  if (!value) throw new WrongAnswerError(`without the ${name} that a bucket sends`);
  return value;
}

interface Extent {
  readonly version: string;
  /** The position of the answer in the object. A server that ignores the range begins at 0. */
  readonly start: number;
  /** Of the whole object. A chunked answer may have none. */
  readonly size: number | undefined;
}

function extentOf(object: GetObjectOutput, { answer }: Exchange, from: number, first: Extent | undefined): Extent {
  // A proxy may weaken or remove the ETag.
  const version = required("ETag", object.ETag?.replace(/^W\//, "") ?? answer?.headers["last-modified"]);
  const [, start = 0, total] = /^bytes (\d+)-\d+\/(\d+)$/.exec(object.ContentRange ?? "") ?? [];
  if (answer?.status !== (total === undefined ? 200 : 206) || Number(start) > from) {
    throw new WrongAnswerError(`not with the bytes from ${from} on`);
  }
  const size = total === undefined ? object.ContentLength : Number(total);
  if (size === undefined) required("Content-Length", answer.headers["transfer-encoding"]);
  if (first !== undefined && (version !== first.version || (size ?? first.size) !== (first.size ?? size))) {
    throw new WrongAnswerError("the object has changed during its download");
  }
  return { version, start: Number(start), size: size ?? first?.size };
}

export function openS3(Bucket: string, prefix: string, patience: Patience & { readonly listsWait: boolean }): Storage {
  const session = new Session(patience);
  const at = (path: string) => ({ Bucket, Key: prefix + path });

  async function putParts(path: string, first: Buffer, rest: AsyncIterator<Buffer>): Promise<void> {
    const UploadId = await session.call(async (client, options) =>
      required("UploadId", (await client.send(new CreateMultipartUploadCommand(at(path)), options)).UploadId),
    );
    const upload = { ...at(path), UploadId };
    const Parts: { PartNumber: number; ETag: string }[] = [];
    try {
      for (let part: Buffer | undefined = first; part !== undefined; part = (await rest.next()).value) {
        const input = { ...upload, PartNumber: Parts.length + 1, ...bodyOf(part) };
        const ETag = await session.call(async (client, options) =>
          required("ETag", (await client.send(new UploadPartCommand(input), options)).ETag),
        );
        Parts.push({ PartNumber: input.PartNumber, ETag });
      }
      await session.call(async (client, options) => {
        const done = await client.send(
          new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } }),
          options,
        );
        required("CompleteMultipartUploadResult", done.ETag || done.Key);
      });
    } catch (error) {
      // The caller needs the first error. A rule of the bucket removes the parts if this fails too.
      await session
        .call((client, options) => client.send(new AbortMultipartUploadCommand(upload), options))
        .catch(() => undefined);
      throw error;
    }
  }

  const download = (path: string, from: number, first: Extent | undefined) =>
    session.call(async (client, options, exchange) => {
      const range = from === 0 ? {} : { Range: `bytes=${from}-` };
      const object = await client.send(new GetObjectCommand({ ...at(path), ...range }), options);
      const body = object.Body as Readable;
      try {
        return { body, request: exchange.request, extent: extentOf(object, exchange, from, first) };
      } catch (error) {
        body.destroy();
        throw error;
      }
    }, "download");

  return {
    list: lister(session, Bucket, prefix, patience.listsWait),
    async put(path, content) {
      const parts = inChunksOf(PART_BYTES, content);
      const first: Buffer = (await parts.next()).value ?? Buffer.alloc(0);
      if (first.length === PART_BYTES) return await putParts(path, first, parts);
      const input = { ...at(path), ...bodyOf(first) };
      await session.call(
        async (client, options) => required("ETag", (await client.send(new PutObjectCommand(input), options)).ETag),
        first.length > SMALL_BYTES ? "large upload" : undefined,
      );
    },
    /** A broken download continues where it was. */
    async *get(path) {
      let first: Extent | undefined;
      for (let done = 0, pause = session.outage(); ; ) {
        const before = done;
        try {
          const { body, request, extent } = await download(path, done, first);
          first = extent;
          for await (const chunk of bytesFrom(done, body, extent, request)) {
            done += chunk.length;
            yield chunk;
          }
          return;
        } catch (error) {
          if (hasCode(error, "NoSuchKey")) throw new BadObjectError(path, MISSING);
          if (hasCode(error, "InvalidObjectState")) throw new BadObjectError(path, COLD);
          if (done > before) pause = session.outage();
          await pause(error);
        }
      }
    },
    async remove(path) {
      const removal = session.call(async (client, options, exchange) => {
        await client.send(new DeleteObjectCommand(at(path)), options);
        // S3 answers 204, and a few stores an empty 200.
        if (exchange.answer?.text.trim()) throw new WrongAnswerError("not as a bucket does");
      });
      await removal.catch((error: unknown) => {
        if (!hasCode(error, "NoSuchKey")) throw error;
      });
    },
  };
}

/** Throws unless the body reaches the end of the object. */
async function* bytesFrom(from: number, body: Readable, { start, size }: Extent, request = ""): AsyncGenerator<Buffer> {
  let position = start;
  try {
    for await (const chunk of body) {
      const known = Math.max(0, from - position);
      position += chunk.length;
      if (known < chunk.length) yield chunk.subarray(known);
    }
    if (position < from || position !== (size ?? position)) throw new Error("the object has another size");
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const problem = `${request} ends after ${position} bytes (${code ?? message}): check the storage and the network`;
    throw new StoreError(problem, "", position > (size ?? position) ? undefined : "wait");
  }
}
