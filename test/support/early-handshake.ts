import { once } from "node:events";
import { ClientRequest } from "node:http";
import { Worker } from "node:worker_threads";
import { expect, onTestFinished, vi } from "vitest";
import { freePort } from "./ports.ts";

interface Settings {
  /** The port of the HTTP server that gets the decrypted requests. */
  readonly plainPort: number;
  readonly cert: string | Buffer;
  readonly key: string | Buffer;
  /** The client begins with a CONNECT request. */
  readonly isTunnel?: boolean;
}

/**
 * Starts a TLS server, and returns its port. The next HTTP request of this thread gets its socket only when the server's half of
 * the handshake has arrived and is still unread.
 */
export async function serveEarlyHandshake(settings: Settings): Promise<number> {
  const port = await freePort();
  const hasAnswered = new Int32Array(new SharedArrayBuffer(4));
  const workerData = { ...settings, port, hasAnswered };
  const worker = new Worker(new URL("early-handshake-thread.mjs", import.meta.url), { workerData });
  await once(worker, "message");
  let outcome = "no request";
  const spy = vi.spyOn(ClientRequest.prototype, "onSocket");
  spy.mockImplementationOnce(function (this: ClientRequest, ...words) {
    outcome = Atomics.wait(hasAnswered, 0, 0, 60_000);
    this.onSocket(...words);
  });
  onTestFinished(async () => {
    spy.mockRestore();
    await worker.terminate();
    expect(["ok", "not-equal"]).toContain(outcome);
  });
  return port;
}
