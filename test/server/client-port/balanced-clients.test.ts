import { expect, test, vi } from "vitest";
import type { ConnectionChoice } from "../../../src/api/rpc.ts";
import { balancedAmong, moveBalancedClients } from "../../../src/server/client-port/balanced-clients.ts";
import type { Server } from "../../../src/server/member/server.ts";
import { FakeEnv } from "../../support/fake-env.ts";

const CLIENT_URLS = [
  ["https://m1.example:2379", "https://db.example:2379", "unix://m1.sock"],
  ["https://m2.example:2379", "https://db.example:2379"],
];

test.each([
  ["m1.example:2379", false],
  ["M1.example:2379", false],
  ["m1.example", false],
  ["m2.example:2379", false],
  ["10.0.0.1:2379", false],
  ["localhost:2379", false],
  [undefined, false],
  ["db.example:2379", true],
  ["balancer.example:2379", true],
  ["10.0.0.1:443", true],
  ["localhost:6443", true],
  ["not a name", true],
])("a new connection to %s may lead to another member: %s", (authority, expected) => {
  expect(
    balancedAmong(CLIENT_URLS)({ localAddress: "::ffff:10.0.0.1", localPort: 2379 }, { authority, userAgent: "" }),
  ).toBe(expected);
});

test("a client at a Unix socket has no other member", () => {
  expect(balancedAmong(CLIENT_URLS)({}, { authority: "m1.sock", userAgent: "" })).toBe(false);
});

test.each([
  ["Go", "serve", "grpc-go/1.83.2", [0, 1_000, 3_000, 7_000, 14_000]],
  ["Python", "serve", "grpc-python/1.86.1", [0, 1_000, 3_000, 7_000, 14_000]],
  ["Go", "are silent", "grpc-go/1.83.2", [0]],
  ["Python", "are silent", "grpc-python/1.86.1", []],
])("when a client for %s gets a new connection while the peers %s", async (_name, peers, userAgent, expected) => {
  const env = new FakeEnv();
  const startedAt = env.now();
  const renewedAt: number[] = [];
  const renewConnections = (isChosen: ConnectionChoice) => {
    if (isChosen({ localAddress: "10.0.0.1", localPort: 2379 }, { authority: "balancer:2379", userAgent }))
      renewedAt.push(env.now() - startedAt);
  };
  const onSendAway = vi.fn();
  const readiness = { sendingAway: { isStuck: true, hasServingPeer: peers === "serve" }, onSendAway };
  const server = { readiness, state: { cluster: { members: () => [] } } } as unknown as Server;
  moveBalancedClients(
    server,
    { renewConnections },
    { env, stopping: new AbortController().signal, electionMs: 1_000, requestTimeoutMs: 7_000 },
  );
  onSendAway.mock.lastCall?.[0]();
  await env.advance(20_000);
  readiness.sendingAway.isStuck = false;
  await env.advance(60_000);
  expect(renewedAt).toEqual(expected);
});
