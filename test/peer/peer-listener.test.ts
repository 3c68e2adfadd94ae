import { expect, onTestFinished, test } from "vitest";
import { JOIN_PATH } from "../../src/peer/history-claim.ts";
import { openPeerTransport } from "../../src/peer/http-transport.ts";
import { PeerListener } from "../../src/peer/peer-listener.ts";
import type { PeerCallbacks } from "../../src/peer/transport.ts";
import { createNodeEnv } from "../../src/platform/node-env.ts";
import { collectGarbage } from "../support/garbage.ts";
import { freePort } from "../support/ports.ts";
import { silent } from "../support/silent-logger.ts";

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
