/** The clients that read and write keys. */

import { setTimeout as sleep } from "node:timers/promises";
import { RangeRequest, type RequestOp, TxnRequest } from "../../../proto/generated/etcdserverpb.ts";
import { calls } from "../../simulator/calls.ts";
import { hasOnlyConditions } from "../../simulator/checkers/model.ts";
import { Requests } from "../../simulator/requests.ts";
import { now } from "../events.ts";
import { KEYS } from "../history.ts";
import { Client, responseOf } from "./client.ts";
import type { Link } from "./link.ts";
import { PATIENCE_MS, type Site } from "./site.ts";

const THINK_MS = 14;
const REGISTERS = 5;
const READ_EVERY_MS = 60;

/** The requests of the simulator, kept away from the keys of other clients. */
export class KeyRequests extends Requests {
  constructor({ random, site, name }: Client) {
    super({ keys: 10, maxValueBytes: 200 }, random, site.knowledge, name);
  }

  override range(): { readonly key: string; readonly rangeEnd: string } {
    const { key, rangeEnd } = super.range();
    return { key: key === "\0" ? "k" : key, rangeEnd: rangeEnd === "\0" ? "l" : rangeEnd };
  }

  /** Members may run etcd, which answers conditions alone from its own state. */
  override txn(depth = 0): TxnRequest {
    const txn = super.txn(depth);
    return hasOnlyConditions(txn) ? { ...txn, compare: [] } : txn;
  }
}

export const putting = (value: ReturnType<Client["putOf"]>): RequestOp => ({ request: { kind: "requestPut", value } });

function think({ random }: Client): Promise<void> {
  return sleep(random.real(0, 2 * THINK_MS));
}

/** Sends requests of every kind. The changes of each write show which write it was, even if its response is lost. */
export async function useKeys(client: Client): Promise<void> {
  const requests = new KeyRequests(client);
  const marked = (ops: readonly RequestOp[]): readonly RequestOp[] =>
    ops.every(({ request }) => request?.kind === "requestRange") ? ops : [...ops, putting(client.putOf(KEYS.mark))];
  const txn = ({ compare, success, failure }: TxnRequest) =>
    client.send(calls.txn({ compare, success: marked(success), failure: marked(failure) }));
  const put = () => {
    const request = requests.put();
    return request.ignoreValue
      ? txn(TxnRequest.create({ success: [putting(request)] }))
      : client.send(calls.put(request));
  };
  const mix = [
    [20, put],
    [20, () => txn(requests.txn())],
    [4, () => client.send(calls.deleteRange({ key: requests.key(), prevKv: true }))],
    [30, () => client.send(calls.range(requests.readRange("now")))],
    [18, () => client.send(calls.range(requests.readRange("serializable")))],
    [8, () => client.send(calls.range(requests.readRange("old")))],
  ] as const;
  while (!client.site.isStopping) {
    await client.random.weighted(mix)();
    await think(client);
  }
}

/** Puts, gets, and compares and swaps single keys: the operations that porcupine checks. */
export async function useRegisters(client: Client): Promise<void> {
  const { random } = client;
  while (!client.site.isStopping) {
    const key = `${KEYS.registers}${random.below(REGISTERS)}`;
    if (random.chance(0.3)) await client.send(calls.put(client.putOf(key)));
    const seen = responseOf(await client.send(calls.range({ key })), "range")?.kvs[0]?.value;
    await think(client);
    if (seen === undefined || random.chance(0.5)) continue;
    const targetUnion = { kind: "value", value: Buffer.from(seen, "latin1") } as const;
    await client.send(
      calls.txn({
        compare: [{ key, rangeEnd: "", result: 0, target: 3, targetUnion }],
        success: [putting(client.putOf(key))],
        failure: [{ request: { kind: "requestRange", value: RangeRequest.create({ key }) } }],
      }),
    );
    await think(client);
  }
}

/** Starts `work` at every member again and again. It does not wait for the previous one, whatever the member does. */
export async function atEveryMember(
  site: Site,
  name: string,
  everyMs: number,
  work: (client: Client) => Promise<unknown>,
  isOver = () => site.isStopping,
): Promise<void> {
  const clients = new Map<Link, Client>();
  const running = new Set<Promise<unknown>>();
  while (!isOver()) {
    for (const link of site.links) {
      const client = clients.get(link) ?? new Client(site, `${name}-${link.member}`, { link, timeoutMs: 1_500 });
      clients.set(link, client);
      const started: Promise<unknown> = work(client).finally(() => running.delete(started));
      running.add(started);
    }
    await sleep(everyMs);
  }
  await Promise.all(running);
}

/** A leader that was paused or partitioned gets reads that began after the writes of its successor. */
export function readEverywhere(site: Site): Promise<void> {
  return atEveryMember(site, "reader", READ_EVERY_MS, (client) =>
    client.send(calls.range({ key: `${KEYS.registers}${client.random.below(REGISTERS)}` })),
  );
}

/** Reads all keys at each member. */
export async function readAtTheEnd(site: Site): Promise<void> {
  const from = now();
  const read = async (client: Client): Promise<void> => {
    for (;;) {
      const outcome = await client.send(calls.range({ key: "\0", rangeEnd: "\0" }));
      if (outcome.kind === "ok") return;
      if (now() - from > PATIENCE_MS) return client.stuck("read", from, outcome.reason);
    }
  };
  await Promise.all(site.links.map((link) => read(new Client(site, `last-${link.member}`, { link }))));
}
