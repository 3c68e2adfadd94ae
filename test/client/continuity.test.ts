import { expect, test } from "vitest";
import { encode } from "../../proto/codec.ts";
import {
  RangeRequest,
  ResponseHeader,
  WatchCreateRequestFilterType,
  WatchResponse,
} from "../../proto/generated/etcdserverpb.ts";
import { Event, EventEventType, KeyValue } from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { errors } from "../../src/api/errors.ts";
import type { Connection } from "../../src/client/connection.ts";
import { Continuity } from "../../src/client/continuity/continuity.ts";
import type { Endpoint } from "../../src/client/endpoint.ts";
import { RequestError } from "../../src/client/request-error.ts";

/** Each word of `writes` is a revision, from 1 on. "a=1" is a put, "a" a deletion, and "a,a=1" both. The keys before "x" are watched. */
const MEMBER = { writes: "", clusterId: 1n, raftTerm: 5, leads: true, compacted: 0, isBusy: false };
type Member = typeof MEMBER;
const ENDPOINT = {} as Endpoint;

function changesOf({ writes }: Member): KeyValue[] {
  return writes.split(" ").flatMap((word, at) =>
    word.split(",").map((change) => {
      const [key = "", value = ""] = change.split("=");
      return KeyValue.create({ key, value: Buffer.from(value), modRevision: at + 1 });
    }),
  );
}

const headerOf = (member: Member) =>
  ResponseHeader.create({
    clusterId: member.clusterId,
    raftTerm: member.raftTerm,
    memberId: 1n,
    revision: member.writes.split(" ").length,
  });

function range(member: Member, { key, rangeEnd, revision, limit, serializable }: RangeRequest) {
  expect(serializable).toBe(false);
  expect(revision).toBeLessThanOrEqual(headerOf(member).revision);
  if (member.isBusy) throw new RequestError("Unknown", errors.tooManyRequests.message);
  if (revision > 0 && revision < member.compacted) throw new RequestError("OutOfRange", errors.compacted.message);
  const latest = new Map(
    changesOf(member)
      .filter(({ modRevision }) => revision === 0 || modRevision <= revision)
      .map((pair) => [pair.key, pair]),
  );
  const pairs = [...latest.values()].filter(
    (pair) => pair.value.length > 0 && pair.key >= key && pair.key < (rangeEnd || `${key}\0`),
  );
  const kvs = pairs.slice(0, limit || undefined).map((pair) => encode(KeyValue, pair));
  return { header: headerOf(member), count: pairs.length, kvs };
}

/** A watch begins after the writes `before`, passes the writes `during`, and then reconnects to `next`. */
async function resume(
  before: string,
  during: string,
  next: Partial<Member>,
  only?: "put" | "delete",
  startRevision = 0,
): Promise<void> {
  let member = { ...MEMBER, writes: before };
  const callAt = async (_: Endpoint, rpc: unknown, request: Partial<RangeRequest>) =>
    rpc === rpcs.KVRange
      ? range(member, RangeRequest.create(request))
      : { header: headerOf(member), leader: member.leads ? 1n : 2n, raftTerm: member.raftTerm };
  const connection = { callAt, endpoints: [ENDPOINT] } as unknown as Connection;
  const { NOPUT, NODELETE } = WatchCreateRequestFilterType;
  const filters = only === undefined ? [] : [only === "put" ? NODELETE : NOPUT];
  const continuity = new Continuity(connection, { key: "a", rangeEnd: "x", filters, startRevision }, 0, undefined);
  await continuity.sampleKeys(ENDPOINT);
  const start = headerOf(member);
  continuity.accept(WatchResponse.create({ header: start, created: true }));
  member = { ...member, writes: `${before} ${during}` };
  const events = changesOf(member)
    .filter(({ modRevision }) => modRevision > start.revision && modRevision >= startRevision)
    .flatMap((pair) => {
      const isPut = pair.value.length > 0;
      if (pair.key >= "x" || only === (isPut ? "delete" : "put")) return [];
      return [
        encode(
          Event,
          Event.create({ type: isPut ? EventEventType.PUT : EventEventType.DELETE, kv: encode(KeyValue, pair) }),
        ),
      ];
    });
  const header = headerOf(member);
  continuity.accept(WatchResponse.create({ header, events }));
  member = { ...member, ...next };
  await continuity.verify(ENDPOINT, Math.max(startRevision, header.revision + 1));
}

test.each<[string, string, Partial<Member>, string]>([
  ["another id", "x=1", { clusterId: 2n }, "another id"],
  ["a lower revision", "x=1", { writes: "a=1" }, "earlier revision"],
  ["a leader of a lower term", "x=1", { raftTerm: 2 }, "earlier term"],
  ["another value at the start", "x=1", { writes: "a=2 x=1 x=2" }, "other content"],
  ["another key at the start", "x=1", { writes: "b=1 x=1 x=2" }, "other content"],
  ["another last put", "a=2", { writes: "a=1 a=3 x=2" }, "other content"],
  ["an undone deletion", "a", { writes: "a=1 x=1 x=2" }, "other content"],
  ["a put in a quiet time", "x=1", { writes: "a=1 b=1 x=2", compacted: 2 }, "other content"],
  ["a deletion in a quiet time", "x=1", { writes: "a=1 a x=2" }, "other content"],
])("%s ends a watch", async (_, during, next, message) => {
  await expect(resume("a=1", during, next)).rejects.toThrow(message);
});

test.each([undefined, "put", "delete"] as const)(
  "the same timeline never ends a watch with the filter %s",
  async (only) => {
    const words = ["a=2", "a", "b=1", "x=1", "a,a=3", "a=3,a"];
    for (const during of words.flatMap((first) => words.map((second) => `${first} ${second}`))) {
      for (const compacted of [0, 2, 3, 4])
        await resume("a=1", during, { writes: `a=1 ${during} a=9`, compacted }, only);
    }
    await resume(Array.from({ length: 120 }, (_, at) => `a${100 + at}=1`).join(" "), "a100 x=1", {}, only);
  },
);

test("the old term of a follower proves nothing", () => resume("a=1", "x=1", { raftTerm: 2, leads: false }));

test("a busy member makes the watch try again", async () => {
  await expect(resume("a=1", "x=1", { isBusy: true })).rejects.toMatchObject({ code: "Unavailable" });
});

test("a watch of a future revision has not missed the changes before it", () =>
  resume("a=1", "a=2 b=1", {}, undefined, 9));
