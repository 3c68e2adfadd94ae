import { expect, test, vi } from "vitest";
import { balancedAmong, moveBalancedClients } from "../../src/client-port/balanced-clients.ts";
import type { Server } from "../../src/member/server.ts";
import { FakeEnv } from "../support/fake-env.ts";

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
  expect(balancedAmong(CLIENT_URLS)({ localAddress: "::ffff:10.0.0.1", localPort: 2379 }, authority)).toBe(expected);
});

test("a client at a Unix socket has no other member", () => {
  expect(balancedAmong(CLIENT_URLS)({}, "m1.sock")).toBe(false);
});

test("connections are renewed only in the first seconds of an absence", async () => {
  const env = new FakeEnv();
  const renewConnections = vi.fn();
  const onSendAway = vi.fn();
  const service = { absence: {} as object | undefined, onSendAway };
  const server = { service, state: { cluster: { members: () => [] } } } as unknown as Server;
  moveBalancedClients(server, { renewConnections }, { env, electionMs: 1_000, stopping: new AbortController().signal });
  const [[getStuck]] = onSendAway.mock.calls as [[() => void]];
  getStuck();
  await env.advance(60_000);
  expect(renewConnections).toHaveBeenCalledTimes(3);
  getStuck();
  service.absence = undefined;
  await env.advance(60_000);
  expect(renewConnections).toHaveBeenCalledTimes(4);
});
