import { expect, onTestFinished, test, vi } from "vitest";
import { createNodeEnv } from "../../../src/platform/node-env.ts";
import { openPeerTransport } from "../../../src/server/peer/http-transport.ts";
import { PeerListener } from "../../../src/server/peer/peer-listener.ts";
import type { PeerRouter } from "../../../src/server/peer/peer-router.ts";
import { JOIN_PATH } from "../../../src/server/peer/timeline-claim.ts";
import type { PeerCallbacks } from "../../../src/server/peer/transport.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { collectGarbage } from "../../support/garbage.ts";
import { freePort } from "../../support/ports.ts";
import { silent } from "../../support/silent-logger.ts";
import { until } from "../../support/until.ts";

test("the peer port answers before, during and between transports, and holds none of them in memory", async () => {
  const url = `http://127.0.0.1:${await freePort()}`;
  const listener = new PeerListener({ env: createNodeEnv(), logger: silent, listenUrls: [url] });
  onTestFinished(() => listener.close());
  listener.handle = async () => ({ status: 200, body: "process" });
  const answer = async (path: string) => (await fetch(url + path, { headers: { connection: "close" } })).text();
  const serve = async (body: string): Promise<WeakRef<object>> => {
    expect(await answer("/members")).toBe("process");
    const identity = { memberId: 1n, clusterId: 2n, serverVersion: "3.6.0", peerUrls: [url] };
    const callbacks = { handle: async () => ({ status: 200, body }) } as unknown as PeerCallbacks;
    const transport = await openPeerTransport({ listener, identity, callbacks });
    expect([await answer("/members"), await answer(JOIN_PATH)]).toEqual([body, "process"]);
    await transport.close();
    return new WeakRef(callbacks);
  };
  await listener.open();
  const first = await serve("first");
  await serve("second");
  await collectGarbage();
  expect(first.deref()).toBeUndefined();
  await listener.close();
  await expect(answer("/members")).rejects.toThrow("fetch failed");
});

test("a starting member refuses a stream only after 4 s or when it has a transport, so that peers dial rarely", async () => {
  const [url, env] = [`http://127.0.0.1:${await freePort()}`, new FakeEnv()];
  const listener = new PeerListener({ env, logger: silent, listenUrls: [url] });
  onTestFinished(() => listener.close());
  await listener.open();
  const handle = vi.spyOn(listener, "handle");
  const status = async (path: string) => (await fetch(url + path)).status;
  for (const release of [() => env.advance(1), () => listener.attach({} as PeerRouter)]) {
    handle.mockClear();
    const streams = Array.from({ length: 65 }, () => status("/raft/stream/message/1"));
    await until("the stream beyond the limit is refused", () => handle.mock.calls.length > 0);
    await env.advance(3_999);
    expect(handle).toHaveBeenCalledTimes(1);
    expect([await status("/raft/probing"), await status("/members")]).toEqual([200, 503]);
    await release();
    expect(new Set(await Promise.all(streams))).toEqual(new Set([503]));
  }
});

test("a healing member delays its refusal of a stream too", async () => {
  const [url, env] = [`http://127.0.0.1:${await freePort()}`, new FakeEnv()];
  const listener = new PeerListener({ env, logger: silent, listenUrls: [url] });
  onTestFinished(() => listener.close());
  await listener.open();
  const route = vi.fn<PeerRouter["route"]>((_, response) => void response.writeHead(503).end());
  listener.attach({ refusesStreams: true, route } as unknown as PeerRouter);
  const streams = Array.from({ length: 65 }, () => fetch(`${url}/raft/stream/message/1`));
  await Promise.race(streams);
  expect(route).toHaveBeenCalledTimes(1);
  await env.advance(4_000);
  await Promise.all(streams);
});
