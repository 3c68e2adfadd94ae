import { expect, test, vi } from "vitest";
import { errors } from "../../../../src/api/errors.ts";
import type { Exchange } from "../../../../src/server/client-port/json/exchange.ts";
import { GatewayContext } from "../../../../src/server/client-port/json/gateway-context.ts";
import { UnreadResponses } from "../../../../src/server/client-port/unread-responses.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";

function open(timeout?: string) {
  const env = new FakeEnv();
  const exchange = { header: () => timeout, isGone: false } as unknown as Exchange;
  const budget = new UnreadResponses(env, silent, () => 1_000).open("127.0.0.1:1", () => undefined);
  const context = new GatewayContext(env, exchange, budget);
  const listener = vi.fn();
  context.whenAborted(listener);
  return { env, exchange, context, listener };
}

test("a client that goes aborts the signal of its call", () => {
  const { exchange, context, listener } = open();
  const { signal } = context;
  exchange.onGone?.();
  expect(signal.reason).toBe(errors.canceled);
  expect(listener.mock.calls).toEqual([[errors.canceled]]);
});

test("a signal that is first used after the deadline is aborted, and the first reason stays", async () => {
  const { env, exchange, context, listener } = open("5m");
  await env.advance(5);
  exchange.onGone?.();
  expect(context.signal.reason).toBe(errors.deadlineExceeded);
  expect(listener.mock.calls).toEqual([[errors.deadlineExceeded]]);
});

test("a call that has ended is not aborted", () => {
  const { exchange, context } = open();
  context.close();
  exchange.onGone?.();
  expect(context.aborted).toBe(false);
});
