/** Several kinds of long work at the same time. */
import { setTimeout as sleep } from "node:timers/promises";
import { WatchCreateRequest } from "../../proto/generated/etcdserverpb.ts";
import { ApiClient } from "../support/client.ts";
import type { MethodName } from "../support/every-method.ts";
import { HOT_KEY, KEYS, keyOf, LARGE_LEASE, RECREATED_KEYS } from "./contents.ts";
import type { Draw } from "./key-requests.ts";
import { send } from "./send.ts";

/** The requests begin at random times within this one, so that their order varies. */
const START_MS = 300;
/** The clients give up after this time, and the watches read for this long. */
const FULL_SIZE_MS = 8_000;
const LEAST_MS = 1_000;
const [DESCENDING, BY_VALUE] = [2, 4];

export interface Target {
  readonly endpoint: string;
  readonly token: string | undefined;
}

/** Resolves with the text of its outcome. */
type Work = (target: Target, timeoutMs: number) => Promise<string>;

/** Each request has its own connection, so that a large response does not hold up the others. */
function grpc(method: MethodName, request: object): Work {
  return async ({ endpoint, token }, timeoutMs) => {
    const client = new ApiClient(endpoint);
    if (token !== undefined) client.useToken(token);
    return (await send(client, method, request, timeoutMs).finally(() => client.close())).text;
  };
}

function watch(init: Partial<WatchCreateRequest>): Work {
  const value = WatchCreateRequest.create({ prevKv: true, fragment: true, ...init });
  return grpc("WatchWatch", { requestUnion: { kind: "createRequest", value } });
}

function jsonList(limit: number): Work {
  return async ({ endpoint, token }, timeoutMs) => {
    const signal = AbortSignal.timeout(timeoutMs);
    const body = JSON.stringify({ key: btoa(KEYS.key), range_end: btoa(KEYS.rangeEnd), limit });
    const headers = token === undefined ? {} : { authorization: token };
    try {
      const response = await fetch(`http://${endpoint}/v3/kv/range`, { method: "POST", headers, body, signal });
      if (response.status === 500) throw new Error(`a list in JSON has failed: ${await response.text()}`);
      if (!response.ok) return ((await response.json()) as { message: string }).message;
      await response.body?.pipeTo(new WritableStream());
      return "ok";
    } catch (error) {
      if (error === signal.reason) return "gave up";
      throw error;
    }
  };
}

function drawWork({ random, keys, revision }: Omit<Draw, "destroys">): Record<string, Work> {
  const compacted = 2 + random.below(revision - 2);
  const startRevision = compacted + 1;
  // A member refuses to list all keys of a full store in one response.
  const limit = Math.ceil(keys / random.pick([10, 30]));
  return {
    delete: grpc("KVDeleteRange", { ...KEYS, key: keyOf(keys >> 1) }),
    list: grpc("KVRange", { ...KEYS, limit }),
    "sorted list": grpc("KVRange", { ...KEYS, limit, sortOrder: DESCENDING, sortTarget: BY_VALUE }),
    "streamed list": grpc("KVRangeStream", { ...KEYS, revision: startRevision }),
    "JSON list": jsonList(limit),
    "list of leases": grpc("LeaseLeaseLeases", {}),
    "keys of a lease": grpc("LeaseLeaseTimeToLive", { ID: LARGE_LEASE, keys: true }),
    compaction: grpc("KVCompact", { revision: compacted, physical: true }),
    hash: grpc("MaintenanceHashKV", {}),
    snapshot: grpc("MaintenanceSnapshot", {}),
    defragmentation: async (target, timeoutMs) => {
      // It has nothing to do until the compaction has dropped some rows.
      await sleep(timeoutMs / 2);
      return grpc("MaintenanceDefragment", {})(target, timeoutMs);
    },
    "watch of the delete": watch({ ...KEYS, startRevision: revision + 1 }),
    "watch of the history": watch({ ...KEYS, startRevision }),
    "watch of one history": watch({ key: random.pick([keyOf(0), ...RECREATED_KEYS]), startRevision }),
    "put of the hot key": grpc("KVPut", { key: HOT_KEY }),
  };
}

/** Deletes the upper half of the keys, and compacts a part of the history. Returns a description of the outcomes. */
export async function overlap(draw: Omit<Draw, "destroys">, target: Target, size: number): Promise<string> {
  const namesByOutcome = new Map<string, string[]>();
  const works = Object.entries(drawWork(draw));
  await Promise.all(
    works.map(async ([name, work]) => {
      await sleep(draw.random.below(START_MS));
      const outcome = await work(target, Math.max(LEAST_MS, Math.round(FULL_SIZE_MS * size)));
      namesByOutcome.set(outcome, [...(namesByOutcome.get(outcome) ?? []), name]);
    }),
  );
  const text = [...namesByOutcome].map(([outcome, names]) => `${outcome} (${names.join(", ")})`).join("; ");
  const accepted = ["ok", "gave up"].flatMap((outcome) => namesByOutcome.get(outcome) ?? []);
  if (2 * accepted.length < works.length) throw new Error(`most of the work was refused, so it proves little: ${text}`);
  return text;
}
