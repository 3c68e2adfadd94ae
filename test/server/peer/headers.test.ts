import { expect, test } from "vitest";
import { answerMismatch, claimedUrls, requestHeaders, senderMismatch } from "../../../src/server/peer/headers.ts";

test("peer URLs with an international host name are sent in ASCII", () => {
  const peerUrls = ["http://b\u00fccher.example:2380", "http://\u4f8b\u3048.example:2380", "http://plain:2380"];
  const headers = requestHeaders({ memberId: 1n, clusterId: 2n, serverVersion: "3.6.14", peerUrls });
  const told = claimedUrls({ "x-peerurls": headers["X-PeerURLs"] });
  expect(told).toEqual(["http://xn--bcher-kva.example:2380", "http://xn--r8jz45g.example:2380", "http://plain:2380"]);
});

test.each([
  ["3.4.23", "incompatible version"],
  ["3.5.0", undefined],
])("the objection to a peer of version %s is %s", (version, objection) => {
  const identity = { memberId: 1n, clusterId: 2n, serverVersion: "3.5.30", peerUrls: [] };
  const headers = { "x-server-version": version, "x-min-cluster-version": "3.0.0", "x-etcd-cluster-id": "2" };
  expect([senderMismatch(identity, headers), answerMismatch(identity, headers)]).toEqual([objection, objection]);
});
