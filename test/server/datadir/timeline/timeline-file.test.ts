import { describe, expect, test } from "vitest";
import { must } from "../../../../raft/assert.ts";
import { descentText } from "../../../../src/server/datadir/timeline/descent.ts";
import { timelineAt } from "../../../../src/server/datadir/timeline/own-timeline.ts";
import {
  readTimelineFile,
  type Timeline,
  writeTimelineFile,
} from "../../../../src/server/datadir/timeline/timeline-file.ts";
import { sourceTimeline } from "../../../../src/server/recovery/describe.ts";
import { hasWord } from "../../../../src/server/recovery/rules.ts";
import { crc32c } from "../../../../storage/crc32c.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";

const timeline = { id: "00000000000000aa", origin: "founded", since: "2026-01-01T00:00:00Z" } as const;

async function written(record: Parameters<typeof writeTimelineFile>[2]): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  await disk.makeDirectory("/member");
  await writeTimelineFile(disk, "/member", record);
  return disk.crash(() => 0);
}

test.each([
  [[], timeline],
  [[30], timeline],
  [[4096 + 30], timeline],
  [[30, 4096 + 30], undefined],
])("a changed digit at %j never gives another id", async (positions, expected) => {
  const disk = await written({ history: timeline });
  const file = must(await disk.open("/member/history"), "the file exists");
  for (const position of positions) await file.write(Buffer.from("1"), position);
  expect(await readTimelineFile(disk, "/member")).toEqual({ history: expected, isDamaged: positions.length > 0 });
});

test("the id of a forced cluster counts only when the log has its term", async () => {
  const next = { ...timeline, id: "00000000000000bb", origin: "forced" } as const;
  const record = await readTimelineFile(
    await written({ history: timeline, forced: { history: next, term: 1002 } }),
    "/member",
  );
  expect([timelineAt(record, 2), timelineAt(record, 1002)]).toEqual([timeline, next]);
});

describe("the record of an earlier release", () => {
  const [FORMER, M2] = ["00000000000000bb", "http://m2:2380"];
  const recovery = { sources: [FORMER], peers: [M2], formerRevision: 5, revision: 2e9, authRevision: 1 };
  const revisions = { source: FORMER, formerRevision: 5, revision: 2e9 };
  const restored = { ...timeline, origin: "restored" } as const;
  const failover = { ...timeline, origin: "forced", supersedes: [FORMER] } as const;

  /** Writes the file as those releases do. */
  async function read(fields: object) {
    const json = JSON.stringify(fields);
    const line = `${crc32c(Buffer.from(json)).toString(16).padStart(8, "0")} ${json}`;
    const disk = await written({});
    await must(await disk.open("/member/history"), "the file exists").write(
      Buffer.from(`${line.padEnd(4095)}\n`.repeat(2)),
      0,
    );
    return await readTimelineFile(disk, "/member");
  }

  test("a recovery of 0.8.0 that has run is born", async () => {
    const birth = { ...revisions, replaces: [{ name: "", urls: [M2] }], needs: 0, isConverted: true };
    expect(await read({ history: { ...restored, recovery } })).toEqual({
      history: { ...restored, birth },
      isDamaged: false,
    });
  });

  test("a restore of 0.8.0 that has not run waits for its birth, unless it has the defaults of etcdutl", async () => {
    const waiting = { ...revisions, replaces: [], isAlone: false };
    expect((await read({ recovery })).birth).toEqual(waiting);
    expect((await read({ candidate: { ...restored, recovery } })).candidate?.birth).toEqual(waiting);
    expect((await read({ recovery: { ...recovery, peers: [] } })).birth).toEqual({ ...waiting, isAlone: true });
    const peers = ["http://m1:2380", M2];
    expect((await read({ recovery: { ...recovery, peers, quorum: 2 } })).birth?.replaces).toEqual(
      peers.map((url) => ({ name: "", urls: [url] })),
    );
  });

  test("a failover of 0.6.0 is read without the terms by which that release may undo it", async () => {
    const birth = { source: FORMER, replaces: [], needs: 0, formerRevision: 0, revision: 0, isConverted: true };
    expect((await read({ history: { ...failover, lostInTerms: [2] } })).history).toEqual({ ...failover, birth });
  });

  test("a failover begins at the revision of its split", async () => {
    const split = { index: 9, term: 2, revision: 5, authRevision: 1, isAuthEnabled: false, raisedTo: 2e9 };
    expect((await read({ history: { ...failover, split } })).history).toMatchObject({ split, birth: revisions });
  });

  test.for([
    ["a failover", failover, true],
    ["a restore", { ...restored, recovery }, false],
    ["a forced cluster", { ...timeline, origin: "forced", recovery }, false],
  ] as const)("only a failover gives a word: %s", async ([, stored, expected]) => {
    const { history } = await read({ history: stored });
    const birth = { stage: "born", ...must(history?.birth, "a birth") } as const;
    const members = [{ name: "m2", id: "2", isVoter: true, urls: [M2] }];
    const former = { kind: "running", name: "m2", timeline: { id: FORMER }, members } as const;
    expect(hasWord({ kind: "running", name: "m1", timeline: sourceTimeline(history), birth }, former)).toBe(expected);
  });
});

function recordWithLongNames(letters: number) {
  const most = 999_999_999_999_999;
  const numbers = [...Array(30).keys()];
  const point = { history: `branch-${timeline.id}-000000cc`, index: most };
  const descent = descentText({ parent: point, replaces: numbers.map(() => point) });
  const replaces = numbers.map((number) => ({
    name: `m${number}`,
    urls: [`https://${String(number).padEnd(letters, "x")}:2380`],
  }));
  const history: Timeline = {
    ...timeline,
    descent,
    birth: { replaces, needs: 15, formerRevision: most, revision: most },
  };
  return { history, forced: { history, term: most } };
}

test.each([10, 50, 120, 253])(
  "the file keeps all voters of two births, with host names of %i letters",
  async (letters) => {
    const record = recordWithLongNames(letters);
    expect(await readTimelineFile(await written(record), "/member")).toEqual({ ...record, isDamaged: false });
  },
);

test.for([0, 1])("a file with several blocks in each copy survives damage in any block of copy %i", async (which) => {
  const record = recordWithLongNames(253);
  const copyBytes = (await written(record)).peek("/member/history").length / 2;
  expect(copyBytes).toBeGreaterThan(2 * 4096);
  for (let offset = 0; offset < copyBytes; offset += 4096) {
    const disk = await written(record);
    await must(await disk.open("/member/history"), "the file exists").write(
      Buffer.alloc(4096),
      which * copyBytes + offset,
    );
    expect(await readTimelineFile(disk, "/member")).toEqual({ ...record, isDamaged: true });
  }
});
