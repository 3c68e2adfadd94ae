import { expect, test } from "vitest";
import type { Channel } from "../../../../src/server/lifecycle/joining/channel.ts";
import { NoReply, type Presence, type View } from "../../../../src/server/lifecycle/joining/messages.ts";
import { returnsToStandby } from "../../../../src/server/lifecycle/sites/returning-initial-member.ts";

const urlOf = (name: string): string => `http://${name}:2380`;
const presenceOf = (name: string, hasReplicaFlag?: boolean): Presence => ({
  processId: name,
  name,
  urls: [urlOf(name)],
  founders: ["a1", "a2", "a3"].map(urlOf),
  phase: "running",
  hasReplicaFlag,
});

test.for([
  [{ b1: true }, true],
  [{ b1: "silent" }, undefined],
  [{ b1: true, b2: "silent", b3: "silent" }, true],
  [{ c1: false, b2: "silent", b3: "silent" }, undefined],
  [{ c1: false, c2: false, b3: "silent" }, false],
  [{ a2: false, b2: "silent", b3: "silent" }, false],
] as const)("with the flags %j at the voters, the answer for an initial member is %s", async ([flags, expected]) => {
  const voters = Object.entries<boolean | "silent">(flags);
  const records = voters.map(([name]) => ({ id: name, name, urls: [urlOf(name)], role: "voter", roleChanges: 1 }));
  const silence = Object.create(NoReply.prototype) as NoReply;
  const answers = voters.map(
    ([name, flag]) => [urlOf(name), flag === "silent" ? silence : presenceOf(name, flag)] as const,
  );
  const channel = { survey: async () => new Map(answers) } as unknown as Channel;
  expect(await returnsToStandby(channel, { records } as unknown as View, presenceOf("a1"))).toBe(expected);
});
