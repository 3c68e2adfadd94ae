import type { Socket } from "node:net";
import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { WaitingRoom } from "../../src/client-port/waiting-room.ts";
import { FakeEnv } from "../support/fake-env.ts";

test("all connections right after a refusal wait for the member, and a later one gets the status", async () => {
  const env = new FakeEnv();
  const room = new WaitingRoom(env);
  const served: string[] = [];
  const connect = (name: string) => room.admit(new PassThrough() as unknown as Socket, true, () => served.push(name));
  room.offer("status");
  room.holdNext();
  connect("another client");
  connect("the refused client");
  await env.advance(1_000);
  connect("status");
  await env.advance(10_000);
  expect(served).toEqual(["status"]);
  room.offer("everything");
  expect(served).toEqual(["status", "another client", "the refused client"]);
});
