import { expect, test } from "vitest";
import { localClusterId } from "../../../src/tools/cli/backup/local-cluster.ts";

const idOf = (endpoint: string, machine: string) => localClusterId(["http://localhost:2380"], [endpoint], machine);

test("clusters with the default peer URL differ by their machine and port", () => {
  const ids = [
    idOf("http://127.0.0.1:2379", "shop"),
    idOf("http://127.0.0.1:2379", "wiki"),
    idOf("http://127.0.0.1:12379", "shop"),
    idOf("http://10.0.0.1:2379", "shop"),
    idOf("http://10.0.0.2:2379", "shop"),
  ];
  expect(new Set(ids).size).toBe(ids.length);
});

test("the machine that saves the backup of a remote cluster does not count", () => {
  expect(idOf("http://10.0.0.1:2379", "job-1")).toBe(idOf("http://10.0.0.1:2379", "job-2"));
});

test("a cluster with its own peer URL needs no stand-in", () => {
  expect(localClusterId(["http://10.0.0.1:2380"], ["http://127.0.0.1:2379"])).toBeUndefined();
});
