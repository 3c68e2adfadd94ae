import { expect, test } from "vitest";
import { Member } from "../../../proto/generated/etcdserverpb.ts";
import { errors } from "../../../src/api/errors.ts";
import { createPeerRoutes, type PeerRouteDeps } from "../../../src/server/member/peer-routes.ts";
import type { MemberRecord } from "../../../storage/stored-json.ts";

/** One of the first members, which has not announced its client URLs. */
const SILENT: MemberRecord = { id: 1n, name: "", peerURLs: ["http://m1"], clientURLs: [], role: "voter" };

/** Returns the status and the body of the response. */
async function serve(deps: object, method: string, path: string, headers = {}, body = "") {
  const routes = createPeerRoutes({ memberId: 1n, clusterId: 0xcdf818194e3a8c32n, ...deps } as PeerRouteDeps);
  const answer = await routes(method, path, Buffer.from(body), headers);
  return [answer?.status, Buffer.from(answer?.body ?? "").toString()];
}

const hashing: Partial<PeerRouteDeps> = {
  hashKv: async (revision, isFresh) => ({ hash: isFresh ? 8 : 7, compactRevision: 2, hashRevision: revision }),
  position: () => ({ index: 12, revision: 10, keys: 3 }),
};
const ask = (cluster: string | undefined, body = '{"revision":9}') =>
  serve(hashing, "GET", "/members/hashkv", { "x-etcd-cluster-id": cluster }, body);

test("hashkv serves members of this cluster, and callers that do not send a cluster id", async () => {
  const told = '{"header":{"revision":10},"hash":7,"compact_revision":2,"hash_revision":9}\n';
  expect(await ask(undefined)).toEqual([200, told]);
  expect(await ask("cdf818194e3a8c32")).toEqual([200, told]);
  expect(await ask("cdf818194e3a8c32", '{"revision":9,"fresh":true}')).toEqual([200, told.replace("7", "8")]);
  expect(await ask("abc")).toEqual([412, "cluster ID mismatch\n"]);
  expect(await ask(undefined, '{"revision":"9"}')).toEqual([400, "error unmarshalling request\n"]);
});

test("the member list is refused while a snapshot replaces entries that may announce a member", async () => {
  const list = async (members: readonly MemberRecord[], isInstalling: boolean) => {
    const deps = { cluster: { members: () => members }, announcements: () => (isInstalling ? undefined : []) };
    return (await serve(deps, "GET", "/members"))[0];
  };
  expect(await list([SILENT], false)).toBe(200);
  expect(await list([SILENT], true)).toBe(503);
  expect(await list([{ ...SILENT, clientURLs: ["http://c1"] }], true)).toBe(200);
});

test("a promotion is made for the caller whose token the request has, and errors get etcd's status", async () => {
  let asked: unknown;
  let outcome: () => Promise<readonly Member[]> = async () => [Member.create({ ID: 7n, name: "m7" })];
  const promote: PeerRouteDeps["promote"] = (id, caller) => {
    asked = [id, caller.metadata?.("authorization"), caller.metadata?.("token")];
    return outcome();
  };
  const post = (path: string) => serve({ promote }, "POST", path, { authorization: "abc.7" });
  expect(await post("/members/promote/7")).toEqual([200, expect.stringContaining('"id":7')]);
  expect(asked).toEqual([7n, "abc.7", undefined]);
  for (const [error, status] of [
    [errors.memberNotFound, 404],
    [errors.memberNotLearner, 412],
    [errors.learnerNotReady, 412],
    [errors.permissionDenied, 500],
  ] as const) {
    outcome = () => Promise.reject(error);
    expect((await post("/members/promote/7"))[0]).toBe(status);
  }
  asked = undefined;
  expect((await post("/members/promote/x"))[0]).toBe(404);
  expect(asked).toBeUndefined();
});
