/** The program of the thread that compresses, encrypts, uploads and downloads. */

import { PassThrough } from "node:stream";
import { parentPort, workerData } from "node:worker_threads";
import { messageOf } from "../../../../storage/is-error.ts";
import { BadObjectError, type Stored, WrongKeyError } from "../archive.ts";
import { openDirectory } from "./directory.ts";
import { type Packed, packed } from "./packing.ts";
import { type Call, type Calls, CHUNK_BYTES, movable, type Reply, type Retry, type ThreadData } from "./protocol.ts";
import { inChunksOf } from "./storage.ts";

async function open({ place, hasAnswered, listsWait, ...keys }: ThreadData): Promise<Packed> {
  if (place.kind === "file") return await packed(openDirectory(place.path), keys);
  const { openS3 } = await import("./s3.ts");
  const onRetry = (problem: string): void => parentPort?.postMessage({ problem } satisfies Retry);
  return await packed(openS3(place.bucket, place.prefix, { hasAnswered, listsWait, onRetry }), keys);
}

interface Upload {
  readonly input: PassThrough;
  /** Resolves with the error, if there is one. */
  readonly ended: Promise<{ readonly error: unknown } | Stored>;
  /** Ends the wait of the current `write`. */
  wake: () => void;
  hasEnded: boolean;
}

function callsOf(storage: Packed): Calls {
  const uploads = new Map<number, Upload>();
  const downloads = new Map<number, AsyncGenerator<Buffer>>();

  function beginUpload(transfer: number, path: string): Upload {
    // `ended` has the error.
    const input = new PassThrough().on("error", () => undefined);
    const ended = storage.put(path, input).catch((error: unknown) => ({ error }));
    const upload: Upload = { input, ended, wake: () => undefined, hasEnded: false };
    void ended.then(() => {
      upload.hasEnded = true;
      upload.wake();
    });
    uploads.set(transfer, upload);
    return upload;
  }

  return {
    check: () => storage.keyProblem(),
    list: (folder, after) => storage.list(folder, after),
    checksum: (path) => storage.checksum(path),
    remove: (path) => storage.remove(path),
    async write(transfer, path, chunk) {
      const upload = uploads.get(transfer) ?? beginUpload(transfer, path);
      if (chunk === undefined) upload.input.end();
      else if (!upload.hasEnded) {
        await new Promise<void>((resolve) => {
          upload.wake = resolve;
          upload.input.write(chunk, () => resolve());
        });
      }
      const outcome = chunk === undefined || upload.hasEnded ? await upload.ended : undefined;
      if (outcome !== undefined && "error" in outcome) throw outcome.error;
      return outcome;
    },
    async read(transfer, path) {
      const chunks = downloads.get(transfer) ?? inChunksOf(CHUNK_BYTES, storage.get(path));
      downloads.set(transfer, chunks);
      return (await chunks.next()).value;
    },
    async close(transfer) {
      const [upload, download] = [uploads.get(transfer), downloads.get(transfer)];
      uploads.delete(transfer);
      downloads.delete(transfer);
      upload?.input.destroy(new Error("the upload was abandoned"));
      await Promise.all([upload?.ended, download?.return(undefined)]);
    },
  };
}

let calls: Promise<Calls> | undefined;

parentPort?.on("message", async ({ id, method, args }: Call) => {
  let reply: Reply;
  try {
    calls ??= open(workerData).then(callsOf, (error: unknown) => {
      calls = undefined;
      throw error;
    });
    reply = { id, result: await Reflect.apply((await calls)[method], undefined, args) };
  } catch (error) {
    reply = {
      id,
      error: {
        message: messageOf(error),
        badPath: error instanceof BadObjectError ? error.path : undefined,
        isWrongKey: error instanceof WrongKeyError,
      },
    };
  }
  parentPort?.postMessage(reply, movable(reply.result));
});
