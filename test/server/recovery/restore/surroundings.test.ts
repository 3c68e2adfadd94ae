import { expect, test } from "vitest";
import { memberDirOf } from "../../../../src/server/datadir/files/state-files.ts";
import { writeTimelineFile } from "../../../../src/server/datadir/timeline/timeline-file.ts";
import { PeerCallError } from "../../../../src/server/peer/transport.ts";
import { refuseSplitBrain, surroundingsOf } from "../../../../src/server/recovery/restore/surroundings.ts";
import type { Source } from "../../../../src/server/recovery/source.ts";
import type { Standing } from "../../../../src/server/recovery/standing.ts";
import { configOf } from "../../../../src/tools/cli/data/member-config.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";

const urlOf = (name: string): string => `http://${name}:2380`;
const voters = (...names: string[]) => names.map((name) => ({ name, id: name, isVoter: true, urls: [urlOf(name)] }));
const recovery = { sources: ["f".repeat(16)], peers: [], formerRevision: 5, revision: 100, authRevision: 1 };
const timeline = { id: "a".repeat(16), origin: "restored", since: "2027-01-01T00:00:00Z", recovery } as const;
const config = configOf({
  name: "m2",
  "data-dir": "/data",
  "initial-advertise-peer-urls": urlOf("m2"),
  "initial-cluster": `m1=${urlOf("m1")},m2=${urlOf("m2")}`,
});

test.each([
  ["a removed member finds the recovered cluster, and does not replace it", [urlOf("m2")], timeline.id],
  ["a copy at an address that the cluster does not know has no sibling", [], undefined],
])("%s", async (_, known, siblingId) => {
  const sourceDisk = new MemoryDisk();
  await sourceDisk.makeDirectory(memberDirOf(config));
  await writeTimelineFile(sourceDisk, memberDirOf(config), { history: timeline });
  const serving = { hasRun: true, hasLeader: true, hasWrites: true, revision: 120 };
  const standing: Standing = { name: "m1", urls: [urlOf("m1")], timeline, known, listed: [], ...serving };
  const askPeer = async (url: string) => {
    if (url !== urlOf("m1")) throw new PeerCallError("refused", true);
    return { status: 200, headers: {}, body: Buffer.from(JSON.stringify(standing)) };
  };
  const own: Source = { kind: "offline", name: "m2", timeline, members: voters("m1") };
  const deps = { sourceDisk, askPeer, signal: new AbortController().signal };
  expect((await surroundingsOf(config, own, [], deps)).ancestry.siblingId).toBe(siblingId);
});

test("a learner without a leader is no cluster that serves, but a majority of the voters is", () => {
  const refuse = (members: Source["members"]) => () =>
    refuseSplitBrain({
      own: { kind: "offline", name: "m2", timeline, members },
      peers: ["m1", "m3"].map((name) => ({ kind: "running", name, memberId: name, timeline, members })),
      sibling: undefined,
      ancestry: { sources: [], peers: [] },
    });
  expect(refuse(voters("m2"))).not.toThrow();
  expect(refuse(voters("m1", "m2", "m3"))).toThrow("still serves");
});
