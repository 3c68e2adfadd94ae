import { expect, test } from "vitest";
import { type StateName, stateText } from "../../../src/platform/member-state.ts";
import type { Config } from "../../../src/server/config/config.ts";
import type { LoopDeps } from "../../../src/server/lifecycle/host.ts";
import type { Inspection } from "../../../src/server/lifecycle/inspect.ts";
import { Surveyor } from "../../../src/server/lifecycle/survey.ts";
import { silent } from "../../support/silent-logger.ts";

const LIST = {
  status: 200,
  headers: { "x-etcd-cluster-id": "1" },
  body: Buffer.from('[{"id":1,"peerURLs":["http://a:1"]}]'),
};
const busy = (name: StateName) => ({ status: 503, headers: {}, body: Buffer.from(stateText({ name })) });

async function quietRounds(a: object, b: object): Promise<number> {
  const askPeer = async (url: string) => (url === "http://a:1" ? a : b);
  const surveyor = new Surveyor({ askPeer, log: silent, state: { name: "opening" } } as unknown as LoopDeps);
  const config = { initialCluster: [], advertisePeerUrls: ["http://c:1"] } as unknown as Config;
  const empty = { finding: { kind: "empty" } } as Inspection;
  return (await surveyor.survey(config, empty, ["http://a:1", "http://b:1"])).quietRounds;
}

test("a peer that waits to join is awaited only while no member gives a list", async () => {
  expect(await quietRounds(LIST, busy("waiting"))).toBe(1);
  expect(await quietRounds(LIST, busy("healing"))).toBe(0);
  expect(await quietRounds(busy("waiting"), busy("waiting"))).toBe(0);
});

test("a replica that follows a promoted cluster does not wait for the lost site", async () => {
  const asked: string[] = [];
  const askPeer = async (url: string) => {
    asked.push(url);
    return busy("waiting");
  };
  const surveyor = new Surveyor({ askPeer, log: silent, state: { name: "opening" } } as unknown as LoopDeps);
  const config = { join: { founders: ["http://lost:1"] }, advertisePeerUrls: ["http://c:1"] } as unknown as Config;
  const finding = { kind: "damaged", isFollowing: true, members: [{ name: "lost", peerURLs: ["http://lost:2"] }] };
  surveyor.learn(config, ["http://promoted:1", "http://c:1"]);
  await surveyor.survey(config, { finding } as unknown as Inspection, ["http://lost:3"]);
  expect(asked).toEqual(["http://promoted:1"]);
});
