import { randomBytes } from "node:crypto";
import type { ServerResponse } from "node:http";
import { pipeline } from "node:stream/promises";
import { abortable, settledWithin } from "../../platform/abortable.ts";
import { type Download, Refusal } from "./route.ts";

const FETCH_MS = 60_000;
const REPORT_MS = 200;
const NOT_FETCHED = "the browser has not fetched the file: allow downloads for this page, and try again";

export interface DownloadProgress {
  /** In the first report: where the browser gets the file. */
  readonly path?: string;
  readonly bytes: number;
  /** In the last report: see `Download.note`. */
  readonly note?: string;
}

/** Files that wait for the browser. Browsers store the address with a file, so it has a ticket for one use, not the token. */
export class Downloads {
  readonly #waiting = new Map<string, (response: ServerResponse) => void>();

  /** Resolves with the size when the file is sent. After a failure, the browser discards its part. */
  async offer({ name, body, note }: Download, signal: AbortSignal, report: (progress: DownloadProgress) => void) {
    const path = `/download/${randomBytes(24).toString("hex")}`;
    const fetched = new Promise<ServerResponse>((resolve) => this.#waiting.set(path, resolve));
    report({ path, bytes: 0 });
    await settledWithin(FETCH_MS, abortable(fetched, signal));
    if (this.#waiting.delete(path)) throw signal.reason ?? new Refusal(NOT_FETCHED);
    const response = await fetched;
    response.writeHead(200, {
      "content-type": "application/octet-stream",
      "content-disposition": `attachment; filename="${name.replace(/[^\w.-]+/g, "_").slice(-120)}"`,
    });
    response.flushHeaders();
    let bytes = 0;
    const reports = setInterval(() => report({ bytes }), REPORT_MS);
    async function* counted(): AsyncIterable<Uint8Array | string> {
      for await (const chunk of body) {
        bytes += Buffer.byteLength(chunk);
        yield chunk;
      }
    }
    try {
      await pipeline(counted, response, { signal });
      const text = note?.();
      if (text !== undefined) report({ bytes, note: text });
      return bytes;
    } catch (error) {
      const isClosed = (error as NodeJS.ErrnoException).code === "ERR_STREAM_PREMATURE_CLOSE";
      throw isClosed ? new Refusal("the download was canceled in the browser") : error;
    } finally {
      clearInterval(reports);
    }
  }

  /** Returns false if no file waits at this path. */
  serve(path: string, response: ServerResponse): boolean {
    this.#waiting.get(path)?.(response);
    return this.#waiting.delete(path);
  }
}
