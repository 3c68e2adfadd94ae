import { expect, test, vi } from "vitest";
import { Cluster } from "../../src/client/cluster.ts";
import type { Connection } from "../../src/client/connection.ts";

test.each([1n, 0x1234567890123456n, 0xfedcba9876543210n])(
  "the library accepts the id %s as its error lists it",
  async (ID) => {
    const call = vi.fn().mockResolvedValue({ members: [{ ID, name: "", peerURLs: [] }] });
    const cluster = new Cluster({ call } as unknown as Connection);
    const message = await cluster.remove("m9").catch(String);
    await cluster.remove(String(message?.match(/(?<=\n {2})\w+/)));
    expect(call.mock.lastCall?.[1]).toEqual({ ID });
  },
);
