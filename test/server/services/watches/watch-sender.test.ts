import { expect, test } from "vitest";
import { WatchSender } from "../../../../src/server/services/watches/watch-sender.ts";
import { FakeEnv } from "../../../support/fake-env.ts";

/** Each stream records how many events each of its writes has had. */
function streamsOf(count: number) {
  const env = new FakeEnv();
  const sender = new WatchSender(env.scheduler.lanes.events);
  const streams = Array.from({ length: count }, () => {
    const stream = {
      queued: 0,
      writes: [] as number[],
      send: (): number => {
        stream.writes.push(stream.queued);
        stream.queued = 0;
        return 1;
      },
    };
    return stream;
  });
  const publish = (): void => {
    for (const stream of streams) {
      stream.queued++;
      sender.add(stream.send);
    }
  };
  return { env, sender, streams, publish };
}

test("200 streams get the events of a turn together, and need no further turn", async () => {
  const { streams, publish } = streamsOf(200);
  publish();
  publish();
  await Promise.resolve();
  expect(streams.map(({ writes }) => writes)).toEqual(streams.map(() => [2]));
});

test("5,000 streams get a burst of 16 revisions with two or three writes each", async () => {
  const { env, streams, publish } = streamsOf(5_000);
  for (let revision = 0; revision < 16; revision++) {
    publish();
    await env.turn();
  }
  while (await env.turn());
  expect(new Set(streams.map(({ writes }) => writes.reduce((sum, events) => sum + events)))).toEqual(new Set([16]));
  expect(Math.max(...streams.map(({ writes }) => writes.length))).toBeLessThanOrEqual(3);
});

test("a stream that closes while it waits sends nothing", async () => {
  const { env, sender, streams, publish } = streamsOf(1_000);
  publish();
  await Promise.resolve();
  for (const { send } of streams.slice(500)) sender.remove(send);
  while (await env.turn());
  expect(streams.filter(({ writes }) => writes.length > 0)).toEqual(streams.slice(0, 500));
});
