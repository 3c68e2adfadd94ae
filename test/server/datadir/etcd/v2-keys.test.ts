import { expect, test } from "vitest";
import type { Request } from "../../../../proto/generated/etcdserverpb.ts";
import { v2KeysAfter, v2KeysText } from "../../../../src/server/datadir/etcd/v2-keys.ts";
import { v2Request } from "../etcd-directory.ts";

type Step = readonly [method: string, path: string, fields?: Partial<Request>];

const NOON = "2026-01-01T12:00:00.000000001Z";
const afterNoon = (seconds: number): bigint => BigInt(Date.parse(NOON) + 1_000 * seconds) * 1_000_000n;
const KEY = "/1/a/b";
const put = (fields: Partial<Request> = {}): Step => ["PUT", KEY, fields];
const post: Step = ["POST", "/1/a"];
const remove = (path: string, fields: Partial<Request> = {}): Step => ["DELETE", path, fields];
const sync = (seconds: number): Step => ["SYNC", "", { time: afterNoon(seconds) }];
const entriesOf = (...steps: Step[]) => steps.map((step, i) => v2Request(i + 1, ...step));

test.each<[string, Step[], string[]]>([
  ["a read", [["QGET", KEY]], []],
  ["an empty directory", [put({ dir: true })], []],
  ["a deletion", [put(), remove(KEY)], []],
  ["a write after the deletion", [put(), remove(KEY), put()], [KEY]],
  ["deletions that may have failed", [put(), remove(KEY, { prevIndex: 7n }), remove(KEY, { prevValue: "x" })], [KEY]],
  ["a recursive deletion", [put(), post, remove("/1/a", { recursive: true })], []],
  ["the deletion of a full directory", [put(), post, remove("/1/a", { dir: true })], ["/1/a/", KEY]],
  ["the deletion of the root", [put(), remove("/1", { recursive: true })], [KEY]],
  ["an expiry", [put({ expiration: afterNoon(5) }), sync(6)], []],
  ["a refresh", [put({ expiration: afterNoon(5) }), put({ expiration: afterNoon(9), refresh: true }), sync(6)], [KEY]],
  ["a user", [["PUT", "/2/users/ann"]], ["/2/users/ann"]],
  ["the setting of authentication", [["PUT", "/2/enabled"]], []],
])("the keys after %s", (_, steps, expected) => {
  expect(v2KeysAfter(undefined, entriesOf(...steps), steps.length)).toEqual(expected);
});

test("after the commit index, a write counts and a deletion does not", () => {
  expect(v2KeysAfter(undefined, entriesOf(put(), remove(KEY)), 0)).toEqual([KEY]);
});

test("the log deletes keys of the snapshot, and lets them expire", () => {
  const leaf = (Path: string, ExpireTime = "0001-01-01T00:00:00Z") => ({ Path, ExpireTime, Children: null });
  const keys = { a: leaf("/1/a"), b: leaf("/1/b", NOON), c: leaf("/1/c"), d: { Path: "/1/d", Children: {} } };
  const Children = { 0: { Children: { version: leaf("/0/version") } }, 1: { Children: keys } };
  const json = JSON.stringify({ Root: { Children } });
  expect(v2KeysAfter(json, entriesOf(sync(-1)), 1)).toEqual(["/1/a", "/1/b", "/1/c"]);
  expect(v2KeysAfter(json, entriesOf(remove("/1/a"), sync(1)), 2)).toEqual(["/1/c"]);
});

test("messages name a few keys, without control characters", () => {
  expect(v2KeysText(["/1/a\n", "/1/2", "/2/users/ann", "/2/users/bob"])).toBe(
    '"/v2/keys/a\\n", "/v2/keys/2", "/v2/auth/users/ann" and 1 more',
  );
});
