import { expect, test } from "vitest";
import { del, put } from "../plain-requests.ts";
import { FakeCluster } from "./fake-cluster.ts";
import { checkHashKv, hashKv } from "./hash-kv.ts";

test("the hashes of V-1, from a real etcd", () => {
  const cluster = new FakeCluster();
  expect(hashKv(cluster.truth().changes, 1, -1)).toEqual([1084519789]);
  cluster.ask(put("a", "1"));
  expect(hashKv(cluster.truth().changes, 2, -1)).toEqual([2587454935]);
  cluster.ask(put("a", "2"));
  cluster.ask(put("b", "x"));
  expect(hashKv(cluster.truth().changes, 4, -1)).toEqual([1523780942]);
  cluster.ask(del("a"));
  expect(hashKv(cluster.truth().changes, 5, -1)).toEqual([3909293975]);
  expect(hashKv(cluster.truth().changes, 5, 4)).toEqual([3373979763]);
  expect(hashKv(cluster.truth().changes, 5, 5)).toEqual([3966414695]);
});

test("without living keys, the rows that a compaction keeps count, or none for the hash that a compaction stores", () => {
  const cluster = new FakeCluster();
  cluster.ask(put("a", "1"));
  cluster.ask(put("b", "1"));
  cluster.ask(del("a", "c"));
  const [asked, stored] = hashKv(cluster.truth().changes, 4, 3);
  expect(asked).not.toBe(stored);
  cluster.ask(put("a", "1"));
  expect(hashKv(cluster.truth().changes, 4, 3)).toEqual([asked, stored]);
  expect(hashKv(cluster.truth().changes, 5, 3)).toHaveLength(1);
});

test("a store with other rows is detected", () => {
  const cluster = new FakeCluster();
  cluster.ask(put("a", "1"));
  const { history } = cluster;
  const hashed = { kind: "hashKv", revision: 2, hashRevision: 2, compactRevision: -1 } as const;
  const answer = (hash: number): void => cluster.answered({ kind: "hashKv", revision: 0 }, { ...hashed, hash });
  answer(2587454935);
  expect(checkHashKv(history, cluster.truth())).toMatchObject({ violations: [], counts: { hashes: 1 } });
  answer(2587454936);
  expect(checkHashKv(history, cluster.truth()).violations).toHaveLength(1);
});
