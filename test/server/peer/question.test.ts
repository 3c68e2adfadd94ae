import { readFileSync } from "node:fs";
import { describe, expect, test, vi } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { LeaseKeepAliveResponse, LeaseTimeToLiveResponse } from "../../../proto/generated/etcdserverpb.ts";
import { LeaseInternalResponse } from "../../../proto/generated/leasepb.ts";
import { Entry, Message } from "../../../proto/generated/raftpb.ts";
import { ARCHIVE_REPORT } from "../../../src/server/archive/member/report.ts";
import { SETTINGS } from "../../../src/server/config/settings-question.ts";
import { VERSION } from "../../../src/server/member/cluster/cluster-version.ts";
import { PROMOTION } from "../../../src/server/member/cluster/membership.ts";
import { STANDING } from "../../../src/server/member/cluster/priorities/standing.ts";
import { HANDSHAKES } from "../../../src/server/member/cluster/reconnections.ts";
import { DISK_DELAY } from "../../../src/server/member/cluster/resignation.ts";
import { encodeBatch } from "../../../src/server/member/leases/lease-batch.ts";
import { RENEWAL, RENEWALS, TIME_TO_LIVE, TIMES_TO_LIVE } from "../../../src/server/member/leases/lease-questions.ts";
import { createPeerRoutes, type PeerRouteDeps } from "../../../src/server/member/peer-routes.ts";
import { REACH } from "../../../src/server/member/readiness/reach.ts";
import { ECHO, SERVES } from "../../../src/server/member/readiness/readiness-questions.ts";
import { COPIES, WANTED } from "../../../src/server/member/repair/copies.ts";
import { TIMELINE } from "../../../src/server/member/timeline/report.ts";
import { HASH } from "../../../src/server/member/upkeep/corruption-check.ts";
import { CAPACITY } from "../../../src/server/member/upkeep/disk-quota.ts";
import { ask, askWithin, MEMBER_HEADER, type UntimedQuestion } from "../../../src/server/peer/question.ts";
import { PeerCallError, type PeerTransport } from "../../../src/server/peer/transport.ts";
import { SOURCE } from "../../../src/server/recovery/survey.ts";
import { MEMBERS } from "../../../src/server/replication/lost-disk-check.ts";
import { formatAnswer, SNAPSHOT_FORMAT } from "../../../src/server/replication/snapshots/snapshot-format.ts";
import { projectFiles } from "../../support/project-files.ts";

const PEER = 0xa2n;
const OTHER = 0xa3n;

type Body = string | Uint8Array;

interface Row {
  readonly question: UntimedQuestion<unknown>;
  /** A function gets the id of the member, which the answer names. */
  readonly valid: Body | ((member: string) => object);
  readonly answer: unknown;
  /** Absent if every body is valid. */
  readonly invalid?: Body;
}

const MEMBER_LIST = '[{"id":7,"name":"m7","peerURLs":["http://m7"]}]';
const REPORT = { time: 1, ageMs: 0, writers: [], entries: [], isFit: true, hasKeys: false };
const CUT_PROTOBUF = Buffer.of(0x0a, 0x05);

const rows: Record<string, Row> = {
  ARCHIVE_REPORT: {
    question: ARCHIVE_REPORT,
    valid: JSON.stringify(REPORT),
    answer: REPORT,
    invalid: JSON.stringify({ ...REPORT, entries: undefined }),
  },
  COPIES: {
    question: COPIES,
    valid: encode(Message, Message.create({ entries: [Entry.create({ index: 4 })] })),
    answer: [{ index: 4 }],
    invalid: CUT_PROTOBUF,
  },
  ECHO: { question: ECHO, valid: "...", answer: Buffer.from("...") },
  HANDSHAKES: {
    question: HANDSHAKES,
    valid: (member) => ({ member, waiting: 3 }),
    answer: { waiting: 3 },
    invalid: "{}",
  },
  HASH: {
    question: HASH,
    valid: '{"header":{"revision":3},"hash":7,"compact_revision":-1}',
    answer: { hash: { hash: 7, compactRevision: -1 }, revision: 3 },
    invalid: '{"hash":"7"}',
  },
  TIMELINE: {
    question: TIMELINE,
    valid: (voter) => ({ voter, claim: "new", standing: "has run", entries: [], index: 5, revision: 1, keys: 0 }),
    answer: { index: 5 },
    invalid: '{"claim":"new"}',
  },
  SOURCE: {
    question: SOURCE,
    valid: '{"kind":"empty","name":"m1"}',
    answer: { kind: "empty" },
    invalid: '{"kind":"new"}',
  },
  MEMBERS: { question: MEMBERS, valid: MEMBER_LIST, answer: [{ id: 7n }], invalid: "[7]" },
  PROMOTION: { question: PROMOTION, valid: MEMBER_LIST, answer: [{ ID: 7n }], invalid: "[7]" },
  REACH: { question: REACH, valid: '{"reached":["7"]}', answer: { reached: ["7"] }, invalid: "{}" },
  RENEWAL: {
    question: RENEWAL,
    valid: encode(LeaseKeepAliveResponse, LeaseKeepAliveResponse.create({ TTL: 5 })),
    answer: 5,
    invalid: CUT_PROTOBUF,
  },
  RENEWALS: { question: RENEWALS, valid: encodeBatch([5, 0]), answer: [5, 0], invalid: encodeBatch([-2]) },
  CAPACITY: {
    question: CAPACITY,
    valid: (member) => ({ member, bytes: 7 }),
    answer: { bytes: 7 },
    invalid: '{"member":"a1","bytes":"many"}',
  },
  SERVES: {
    question: SERVES,
    valid: (member) => ({ member, serves: true }),
    answer: { serves: true },
    invalid: "{}",
  },
  SETTINGS: {
    question: SETTINGS,
    valid: (member) => ({ member, settings: { archive: "none" }, now: 1 }),
    answer: { settings: { archive: "none" } },
    invalid: '{"member":"a2","settings":null,"now":1}',
  },
  SNAPSHOT_FORMAT: { question: SNAPSHOT_FORMAT, valid: formatAnswer([]).body, answer: [], invalid: "another format" },
  DISK_DELAY: { question: DISK_DELAY, valid: "20 a1\n", answer: { ms: 20, reached: ["a1"] }, invalid: "-1" },
  STANDING: {
    question: STANDING,
    valid: (member) => ({ member, priority: 2, unreached: [] }),
    answer: { priority: 2 },
    invalid: '{"member":"a2","priority":-1,"unreached":[]}',
  },
  TIME_TO_LIVE: {
    question: TIME_TO_LIVE,
    valid: encode(LeaseInternalResponse, { leaseTimeToLiveResponse: LeaseTimeToLiveResponse.create({ TTL: 5 }) }),
    answer: { remainingSeconds: 5 },
    invalid: "",
  },
  TIMES_TO_LIVE: {
    question: TIMES_TO_LIVE,
    valid: encodeBatch([9, 5, 0, 0, -1, 0]),
    answer: [{ grantedSeconds: 9, remainingSeconds: 5 }, "unknown lease", -1],
    invalid: encodeBatch([9]),
  },
  VERSION: { question: VERSION, valid: '{"etcdserver":"3.5.1"}', answer: "3.5.1", invalid: '{"etcdserver":"3"}' },
  WANTED: { question: WANTED, valid: '{"from":1,"to":2}', answer: { from: 1, to: 2 }, invalid: '{"from":1}' },
};

const askWith = (question: UntimedQuestion<unknown>, request: PeerTransport["request"]) =>
  askWithin({ transport: { request }, scope: new AbortController() }, PEER, question, { timeoutMs: 1_000 });

/** Without `from`, the response is that of etcd. */
function outcomeFor(question: UntimedQuestion<unknown>, status: number, body: Body, from?: bigint) {
  const headers = { "x-etcd-cluster-id": "c1", [MEMBER_HEADER]: from?.toString(16) };
  return askWith(question, async () => ({ status, headers, body: Buffer.from(body) }));
}

test("the table has every question", () => {
  const sources = projectFiles(/^src\/.*\.ts$/).map((file) =>
    readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8"),
  );
  const declared = sources.flatMap((source) => source.match(/(?<=const )\w+(?=: (?:Untimed)?Question<)/g) ?? []);
  expect(Object.keys(rows).sort()).toEqual(declared.sort());
});

describe.each(Object.entries(rows))("%s", (_, { question, valid, answer, invalid }) => {
  const bodyOf = (id: bigint): Body => (typeof valid === "function" ? JSON.stringify(valid(id.toString(16))) : valid);
  const kindFor = async (status: number, body: Body, from?: bigint) =>
    (await outcomeFor(question, status, body, from)).kind;

  test("answered", async () => {
    for (const from of [PEER, undefined]) {
      expect(await outcomeFor(question, 200, bodyOf(PEER), from)).toMatchObject({ kind: "answered", answer });
    }
  });

  test("unsupported", async () => {
    expect(await kindFor(404, "404 page not found\n")).toBe("unsupported");
  });

  test("silent", async () => {
    const error = new PeerCallError("no answer", true);
    expect(await askWith(question, () => Promise.reject(error))).toEqual({ kind: "silent", error });
  });

  test("invalid", async () => {
    expect(await kindFor(503, bodyOf(PEER))).toBe("invalid");
    if (invalid === undefined) return;
    for (const body of [invalid, "<html>", "null"]) expect(await kindFor(200, body), String(body)).toBe("invalid");
  });

  test("another member", async () => {
    expect(await kindFor(200, bodyOf(OTHER), OTHER)).toBe("another member");
    expect(await kindFor(404, "lease not found\n", OTHER)).toBe("another member");
    if (typeof valid === "function") expect(await kindFor(200, bodyOf(OTHER))).toBe("another member");
  });
});

test("an unknown lease is an answer, although it has the status of an unknown route", async () => {
  expect(await outcomeFor(RENEWAL, 404, "lease not found\n")).toEqual({ kind: "answered", answer: 0 });
  expect(await outcomeFor(TIME_TO_LIVE, 404, "lease not found\n")).toEqual({
    kind: "answered",
    answer: "unknown lease",
  });
});

test("a request has the signal of its scope, and the timeout of its question unless the caller has a deadline", async () => {
  const request = vi.fn<PeerTransport["request"]>().mockRejectedValue(new PeerCallError("no answer", true));
  const asker = { transport: { request }, scope: new AbortController(), electionMs: 300 };
  await ask(asker, PEER, DISK_DELAY);
  await ask(asker, PEER, DISK_DELAY, { timeoutMs: 7 });
  asker.scope.abort();
  expect(request.mock.calls.map(([, { timeoutMs, signal }]) => [timeoutMs, signal?.aborted])).toEqual([
    [750, true],
    [7, true],
  ]);
});

test("a bug is not taken for silence", async () => {
  await expect(askWith(VERSION, () => Promise.reject(new TypeError("bug")))).rejects.toThrow("bug");
});

test.each([
  { memberId: PEER, archiver: { report: { ...REPORT, content: undefined } }, kind: "answered" },
  { memberId: PEER, archiver: undefined, kind: "unsupported" },
  { memberId: OTHER, archiver: { report: { ...REPORT, content: undefined } }, kind: "another member" },
  { memberId: OTHER, archiver: undefined, kind: "another member" },
])("the routes name their member, so its retention cannot count for another: $kind", async ({ kind, ...given }) => {
  const deps: Partial<PeerRouteDeps> = { ...given, copies: async () => undefined };
  const routes = createPeerRoutes(deps as PeerRouteDeps);
  const outcome = await askWith(ARCHIVE_REPORT, async (_, { method, path }) => {
    const served = await routes(method, path, Buffer.alloc(0), {});
    return { status: served?.status ?? 404, headers: served?.headers ?? {}, body: Buffer.from(served?.body ?? "") };
  });
  expect(outcome.kind).toBe(kind);
});
