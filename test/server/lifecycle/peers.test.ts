/** What a process without usable data concludes from its peers. */
import { expect, test } from "vitest";
import { Observer } from "../../../src/platform/metrics/observer.ts";
import { Healing } from "../../../src/server/lifecycle/healing.ts";
import { Channel } from "../../../src/server/lifecycle/joining/channel.ts";
import { JoinEndpoint } from "../../../src/server/lifecycle/joining/endpoint.ts";
import type { PeerCallbacks } from "../../../src/server/peer/transport.ts";
import { Machine } from "../datadir/machine.ts";
import { id, process, record, settingsOf, url } from "./situations.ts";

const depsOf = () => ({
  ...new Machine().deps,
  observer: new Observer(),
  state: { name: "healing" },
  config: { ...settingsOf(1).join, electionMs: 0 },
});

test("an initial member is no longer empty after a call from a process with the data of a member", async () => {
  const deps = depsOf();
  const endpoint = new JoinEndpoint(deps as never, () => ({
    finding: { kind: "empty" },
    autopilot: undefined,
    archive: undefined,
  }));
  const askPeer = (_url: string, _path: string, _ms: number, body: Buffer) => endpoint.answer(body);
  const call = (memberId?: string) => {
    const { presence } = process(4, { phase: "waiting", application: { mayReplace: false, memberId } });
    return new Channel({ ...deps, askPeer } as never, () => presence).ask(url(1));
  };
  expect(await call()).toMatchObject({ from: { phase: "empty" } });
  expect(await call("4")).toMatchObject({ from: { phase: "waiting" } });
});

test("members with new addresses find each other through an initial member that waits", async () => {
  const deps = depsOf();
  const endpoint = new JoinEndpoint(deps as never, () => ({
    finding: { kind: "empty" },
    autopilot: undefined,
    archive: undefined,
  }));
  const askPeer = async (at: string, _path: string, _ms: number, body: Buffer) =>
    at === url(1) ? await endpoint.answer(body) : { status: 404, headers: {}, body: Buffer.alloc(0) };
  const urlsAskedBy = async (n: number) => {
    // The member list has only the former addresses.
    const records = [1, 2, 3].map((each) => ({
      id: `${each}`,
      name: `m${each}`,
      urls: [url(each)],
      role: "voter" as const,
    }));
    const view = { clusterId: "c", memberId: `${n}`, records, surplus: [], lastTerm: 2, lastIndex: 9 };
    const application = { mayReplace: false, memberId: `${n}` };
    const { presence } = process(n, { phase: "starting", urls: [`http://moved${n}:2380`], view, application });
    const answers = await new Channel({ ...deps, askPeer } as never, () => presence).surveyAll([url(1)]);
    return [...answers.keys()];
  };
  await urlsAskedBy(2);
  expect(await urlsAskedBy(3)).toContain("http://moved2:2380");
});

test("an address that only the settings still have gets no copies from a member that heals", async () => {
  const asked: string[] = [];
  let port: PeerCallbacks | undefined;
  const healing = new Healing({
    ...depsOf(),
    urls: new Set([url(2), url(3)]),
    waiting: { forPeers: async () => undefined },
    async askPeer(at: string, path: string) {
      if (path.startsWith("/quorate/wanted/")) asked.push(at);
      return { status: 404, headers: {}, body: Buffer.alloc(0) };
    },
    async createTransport(_identity: unknown, callbacks: PeerCallbacks) {
      port = callbacks;
    },
  } as never);
  await healing.open();
  const witnesses = [{ url: url(2), clusterId: 9n, claim: undefined, members: [1, 2].map(record), own: record(1) }];
  const ids = { nodeID: id(1), clusterID: 9n };
  await healing.attempt({ kind: "fetch", state: "healing", ids, witnesses, reasons: [], hasMetOtherTimeline: false });
  await port?.handle("GET", `/quorate/copies/9/${"0".repeat(28)}`, Buffer.alloc(0), {});
  expect(asked).toEqual([url(2)]);
});
