import { expect, test, vi } from "vitest";
import type { Logger } from "../../../src/platform/logging/log.ts";
import { ClientExpiries, MAX_CLIENTS } from "../../../src/platform/tls/client-expiries.ts";
import { DAY_MS, HOUR_MS } from "../../../src/platform/tls/expiry.ts";

function start() {
  const warn = vi.fn();
  const clients = new ClientExpiries({ warn } as unknown as Logger);
  const connect = (left: number, host = "a", life = 365) =>
    clients.connected({ startsAt: (left - life) * DAY_MS, endsAt: left * DAY_MS }, "app", host, 0);
  return { warn, clients, connect };
}

test("a client counts while it is connected and for an hour longer, and is named once a day", () => {
  const { warn, clients, connect } = start();
  const close = connect(5);
  for (const now of [1, 2, DAY_MS + 1]) expect(clients.check(now)).toBe(5 * DAY_MS);
  expect(warn.mock.calls.map(([fields]) => fields["common-name"])).toEqual(["app", "app"]);
  close(2 * DAY_MS);
  expect(clients.check(2 * DAY_MS + HOUR_MS - 1)).toBe(5 * DAY_MS);
  expect(clients.check(2 * DAY_MS + HOUR_MS)).toBeUndefined();
});

test("a renewed certificate replaces the old one when the connections of the old one have closed", () => {
  const { clients, connect } = start();
  const close = connect(4);
  connect(300);
  expect(clients.check(0)).toBe(4 * DAY_MS);
  close(0);
  expect(clients.check(0)).toBe(300 * DAY_MS);
});

test("a script on another host counts beside a renewed certificate of its name", () => {
  const { clients, connect } = start();
  connect(4, "b")(0);
  connect(300);
  expect(clients.check(0)).toBe(4 * DAY_MS);
});

test("a script that takes turns with a renewed program on its host counts, and is named once", () => {
  const { warn, clients, connect } = start();
  for (let turn = 0; turn < 3; turn++) {
    connect(300)(0);
    connect(4)(0);
    connect(300)(0);
    expect(clients.check(1)).toBe(4 * DAY_MS);
  }
  expect(warn).toHaveBeenCalledOnce();
});

test.each([
  [1, 0.5, undefined],
  [7, 3, undefined],
  [7, 1, DAY_MS],
  [90, 13, 13 * DAY_MS],
])("a certificate for %d days with %d days left gives %s", (life, left, expected) => {
  const { clients, connect } = start();
  connect(left, "a", life);
  expect(clients.check(0)).toBe(expected);
});

test("of too many clients, those that end first are kept", () => {
  const { warn, clients, connect } = start();
  connect(1);
  for (let i = 0; i < 5 * MAX_CLIENTS; i++) connect(10, `host${i}`);
  expect(clients.check(0)).toBe(DAY_MS);
  expect(warn.mock.calls.length).toBeLessThanOrEqual(MAX_CLIENTS);
});
