/** The clients of a Kubernetes cluster with large objects. */
import { randomBytes, randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { decode } from "../../proto/codec.ts";
import { PutRequest, WatchCreateRequest, type WatchResponse } from "../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { ApiClient } from "../../test/support/client.ts";
import { inParallel } from "../../test/support/harness.ts";
import { PODS } from "../kubernetes-objects.ts";

export const OBJECT_BYTES = 15_000;
const FILL_PUTS = 20;
const PAGE_KEYS = 500;
const TIMEOUT = { timeoutMs: 60_000 };

/** They compress to about a quarter. */
const VALUES = Array.from({ length: 64 }, () => {
  const field = (): string =>
    `"${randomBytes(8).toString("hex")}":{"f:name":{},"f:image":{},"f:resources":{},"f:ports":{}},`;
  return Buffer.from(Array.from({ length: 250 }, field).join("")).subarray(0, OBJECT_BYTES);
});

const putOf = (index: number): PutRequest =>
  PutRequest.create({ key: PODS.keyOf(index), value: VALUES[randomInt(VALUES.length)] as Buffer });

/** Writes each object twice. */
export async function fill(client: ApiClient, objects: number, onProgress: (share: number) => void): Promise<void> {
  let next = 0;
  await inParallel(16, async () => {
    while (next < 2 * objects) {
      const puts = Array.from({ length: Math.min(FILL_PUTS, 2 * objects - next) }, () => putOf(next++ % objects));
      await client.unary(
        rpcs.KVTxn,
        { success: puts.map((value) => ({ request: { kind: "requestPut", value } })) },
        TIMEOUT,
      );
      onProgress(next / (2 * objects));
    }
  });
}

/** Updates, paged lists and a watch with previous values, until the signal is aborted. */
export async function useObjects(client: ApiClient, objects: number, signal: AbortSignal) {
  const result = { updateMs: [] as number[], pages: 0, events: 0, failures: [] as string[] };
  const repeat = async (pauseMs: number, request: () => Promise<void>): Promise<void> => {
    while (!signal.aborted && !client.closed) {
      await request().catch((error: unknown) => result.failures.push(String(error)));
      await sleep(pauseMs);
    }
  };
  const update = async (): Promise<void> => {
    const startedAt = performance.now();
    await client.unary(rpcs.KVPut, putOf(randomInt(objects)), TIMEOUT);
    result.updateMs.push(performance.now() - startedAt);
  };
  let from = PODS.prefix;
  const listPage = async (): Promise<void> => {
    const { kvs, more } = await client.range({ key: from, rangeEnd: PODS.end, limit: PAGE_KEYS }, TIMEOUT.timeoutMs);
    from = more ? `${decode(KeyValue, kvs.at(-1) as Uint8Array).key}\0` : PODS.prefix;
    result.pages++;
  };
  const watch = client.watch();
  watch.on("error", (error) => signal.aborted || result.failures.push(`the watch: ${error}`));
  watch.on("data", ({ events, canceled, cancelReason }: WatchResponse) => {
    result.events += events.length;
    if (canceled) result.failures.push(`the watch was canceled: ${cancelReason}`);
  });
  const value = WatchCreateRequest.create({ key: PODS.prefix, rangeEnd: PODS.end, prevKv: true });
  watch.write({ requestUnion: { kind: "createRequest", value } });
  await Promise.all([inParallel(10, () => repeat(30, update)), repeat(500, listPage)]);
  watch.cancel();
  return result;
}
