import { describe, expect, test } from "vitest";
import { Inventory, LEASES, PODS, type Resource, type StoredObject, sumOf } from "../../bench/kubernetes-objects.ts";
import { kubernetesRequests } from "../../bench/kubernetes-requests.ts";
import type { Asker, Question } from "../../bench/questions.ts";
import { valueFor } from "../../bench/values.ts";
import { WatchCache } from "../../bench/watch-cache.ts";
import { decode, encode } from "../../proto/codec.ts";
import * as pb from "../../proto/generated/etcdserverpb.ts";
import * as mvccpb from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";

const FIRST_REVISION = 10;

function objects(resource: Resource, count: number): StoredObject[] {
  return Array.from({ length: count }, (_, index) => ({ resource, index, revision: FIRST_REVISION, isDeleted: false }));
}

function pairOf(resource: Resource, index: number, modRevision: number): Buffer {
  const value = valueFor(index, modRevision, resource.valueBytes);
  return encode(mvccpb.KeyValue, mvccpb.KeyValue.create({ key: resource.keyOf(index), value, modRevision }));
}

const headerOf = (revision: number): pb.ResponseHeader => ({ clusterId: 1n, memberId: 1n, revision, raftTerm: 1 });

describe("the requests of an API server", () => {
  const txnOf = ({ message }: Question): pb.TxnRequest => decode(pb.TxnRequest, message);
  const kindOf = (question: Question): string => {
    if (question.path === rpcs.KVRange.path) return "read";
    const { compare, success } = txnOf(question);
    const { key, targetUnion } = compare[0] as pb.Compare;
    if (key.startsWith(LEASES.prefix)) return "lease";
    if (success[0]?.request?.kind === "requestDeleteRange") return "delete";
    return targetUnion?.kind === "modRevision" && targetUnion.value === 0 ? "create" : "update";
  };

  describe("after a failed comparison", () => {
    const begin = () => {
      const asker: Asker = { asked: 0, key: 0, revision: FIRST_REVISION };
      const ask = kubernetesRequests(new Inventory(objects(LEASES, 1), objects(PODS, 100)));
      let question = ask(asker);
      while (kindOf(question) !== "lease") question = ask(asker);
      return { asker, ask, question };
    };
    const failed = (kvs: Buffer[]): Buffer => {
      const value = pb.RangeResponse.create({ kvs, count: kvs.length });
      const responses = [{ response: { kind: "responseRange", value } as const }];
      return encode(pb.TxnResponse, { header: headerOf(15), succeeded: false, responses });
    };

    test("the client tries again with the revision in the response", () => {
      const { asker, ask, question } = begin();
      expect(txnOf(question).compare[0]?.targetUnion).toEqual({ kind: "modRevision", value: FIRST_REVISION });
      expect(question.check(failed([pairOf(LEASES, 0, 12)]), asker)).toBeUndefined();
      const again = txnOf(ask(asker)).compare[0];
      expect(again?.key).toBe(LEASES.keyOf(0));
      expect(again?.targetUnion).toEqual({ kind: "modRevision", value: 12 });
    });

    test("the object cannot have the compared revision, or be missing", () => {
      const { asker, question } = begin();
      expect(question.check(failed([pairOf(LEASES, 0, FIRST_REVISION)]), asker)).toContain("and not 11 or a later one");
      expect(question.check(failed([]), asker)).toContain("nobody deleted it");
    });
  });
});

describe("a watch cache", () => {
  const begin = (): WatchCache => {
    const pods = objects(PODS, 2);
    const revisions = new Map(pods.map(({ index, revision }) => [PODS.keyOf(index), revision]));
    return new WatchCache(PODS, { revision: FIRST_REVISION, checksum: sumOf(pods), revisions });
  };
  const put = (index: number, revision: number, before: number): Buffer => {
    const prevKv = before === 0 ? Buffer.alloc(0) : pairOf(PODS, index, before);
    return encode(mvccpb.Event, { type: mvccpb.EventEventType.PUT, kv: pairOf(PODS, index, revision), prevKv });
  };
  const remove = (index: number, revision: number, before: number): Buffer => {
    const kv = encode(mvccpb.KeyValue, mvccpb.KeyValue.create({ key: PODS.keyOf(index), modRevision: revision }));
    return encode(mvccpb.Event, { type: mvccpb.EventEventType.DELETE, kv, prevKv: pairOf(PODS, index, before) });
  };

  test("equals the lists of all revisions, early or late", () => {
    const cache = begin();
    const listOf = (revision: number, ...pods: [index: number, revision: number][]) => ({
      revision,
      checksum: sumOf(pods.map(([index, modRevision]) => ({ index, revision: modRevision }))),
    });
    cache.compare(listOf(12, [0, 11], [1, 10], [2, 12]));
    expect(cache.hasAll).toBe(false);
    for (const event of [put(0, 11, 10), put(2, 12, 0), remove(1, 13, 10)]) cache.take(event);
    expect(cache.hasAll).toBe(true);
    cache.compare(listOf(13, [0, 11], [2, 12]));
    cache.compare(listOf(14, [0, 11]));
    expect(() => cache.progress(14)).toThrow("differs from the events");
  });

  test.each<[string, (cache: WatchCache) => void, string]>([
    ["a repeated event", (cache) => cache.take(put(0, 11, 10)), "revision 11 comes after 11"],
    ["a lost event", (cache) => cache.take(put(0, 13, 12)), "from revision 12, but its last event had 11"],
    ["progress that goes back", (cache) => cache.progress(10), "at revision 10 after 11"],
  ])("notices %s", (_name, fail, problem) => {
    const cache = begin();
    cache.take(put(0, 11, 10));
    expect(() => fail(cache)).toThrow(problem);
  });

  test("notices an event that progress has promised before", () => {
    const cache = begin();
    cache.progress(15);
    expect(() => cache.take(put(0, 14, 10))).toThrow("revision 14 comes after 15");
  });
});
