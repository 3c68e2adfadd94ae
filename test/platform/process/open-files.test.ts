import assert from "node:assert/strict";
import { describe, expect, it } from "vitest";
import { connectionRoom, openFilesLimit } from "../../../src/platform/process/open-files.ts";

const wanted = { clients: 10_000, peers: 1_024, calls: 128 };

describe("the limits for connections", () => {
  it("are the wanted ones if there are enough files", () => {
    expect(connectionRoom(Number.POSITIVE_INFINITY, wanted)).toEqual(wanted);
    expect(connectionRoom(350 + 10_000 + 1_024 + 128, wanted)).toEqual(wanted);
  });

  it("leave 150 files to the member, as in etcd, and up to 200 more for a large store", () => {
    for (let limit = 190; limit < 12_000; limit++) {
      const { clients, peers, calls } = connectionRoom(limit, wanted);
      assert(clients + peers + calls <= limit - 150, `too many connections for ${limit} files`);
      assert(clients >= 8 && peers >= 24 && calls >= 8, `too few connections for ${limit} files`);
    }
    expect(connectionRoom(256, wanted)).toEqual({ clients: 45, peers: 45, calls: 8 });
    expect(connectionRoom(1_024, wanted)).toEqual({ clients: 361, peers: 361, calls: 48 });
    expect(connectionRoom(4_096, wanted)).toEqual({ clients: 2_594, peers: 1_024, calls: 128 });
  });

  it("cannot be computed for too few files, and the error says how to allow more", () => {
    expect(() => connectionRoom(189, wanted)).toThrow(
      "only 189 files open, and a member needs 190: raise it (ulimit -n",
    );
  });
});

it("the limit of this process is a number of files", () => {
  expect(openFilesLimit()).toBeGreaterThanOrEqual(256);
});
