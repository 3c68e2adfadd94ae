import { createHash } from "node:crypto";
import { readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { encode } from "../../../../proto/codec.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { markDamagedLog } from "../../../../src/server/datadir/files/markers.ts";
import { stateFiles } from "../../../../src/server/datadir/files/state-files.ts";
import { type Inspected, type InspectedLog, inspectMember } from "../../../../src/server/datadir/inspection.ts";
import { release } from "../../../../src/server/datadir/start/member-data.ts";
import { type RebuildDeps, rebuildState, type StateSource } from "../../../../src/server/recovery/heal/rebuild.ts";
import { storedPoint } from "../../../../src/server/state/open-machine.ts";
import { verdictOn } from "../../../../src/tools/cli/repair/verdict.ts";
import type { Backend } from "../../../../storage/backend.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { closing } from "../../../../storage/disk/files.ts";
import { nodeDisk, readOnlyNodeDisk } from "../../../../storage/disk/node-disk.ts";
import { withoutSync } from "../../../../storage/disk/unsynced-disk.ts";
import {
  CONF_STATE,
  CONSISTENT_INDEX,
  encodeRevision,
  encodeUint64,
  FINISHED_COMPACT_REVISION,
  memberKey,
  revisionKey,
  SCHEDULED_COMPACT_REVISION,
  TERM,
} from "../../../../storage/schema.ts";
import { inspectLevelBackend, openLevelBackend } from "../../../../storage/store/level-backend.ts";
import { confStateJson, memberJson } from "../../../../storage/stored-json.ts";
import { createWal, openWal } from "../../../../storage/wal/wal-log.ts";
import { lookAtWal } from "../../../../storage/wal/wal-look.ts";
import { temporaryPaths } from "../../../storage/store-fixtures.ts";
import { batch, entries, METADATA, SMALL, state } from "../../../storage/wal-fixtures.ts";
import { writtenFile } from "../../../support/bolt-files.ts";
import { effort } from "../../../support/effort.ts";
import { createMemoryBackend } from "../../../support/memory-backend.ts";
import { member } from "../../datadir/etcd-directory.ts";
import { Machine, writeFile } from "../../datadir/machine.ts";

const OWN = METADATA.nodeID;
const OTHER = 7n;
/** Power failures are tested on a disk in memory. */
const unsynced = withoutSync(nodeDisk);

const newPath = temporaryPaths();
let root: string;
beforeEach(() => {
  root = newPath();
});

/** A log with terms 1 (up to entry 2) and 3, and with `commit` in its hard state. It is cut at about `cutAt`. */
async function logOf(name: string, last: number, commit: number, cutAt = 0): Promise<string> {
  const memberDir = join(root, name, "member");
  await unsynced.makeDirectory(memberDir);
  const wal = await createWal(unsynced, join(memberDir, "wal"), METADATA, batch(entries(1, 2, 1), state(1, 2)), SMALL);
  for (let index = 3; index <= last; index++) {
    await wal.append(batch(entries(index, 1, 3, 200), state(3, Math.min(commit, index), OWN)));
  }
  if (cutAt > 0) await wal.cut(cutAt, 1);
  await wal.close();
  return memberDir;
}

/** The rows of a member's store at this entry. */
const rows = (index: number, term: number, members: readonly bigint[]) =>
  [
    ...members.map((id) => ["members", memberKey(id), Buffer.from(memberJson(member(id)))] as const),
    ["meta", CONSISTENT_INDEX, encodeUint64(index)],
    ["meta", TERM, encodeUint64(term)],
    ["meta", CONF_STATE, Buffer.from(confStateJson({ voters: [...members].sort(), learners: [] }))],
  ] as const;

async function sourceAt(
  index: number,
  term: number,
  options: { members?: readonly bigint[]; clusterId?: bigint; spoil?: boolean; fill?: (backend: Backend) => void } = {},
): Promise<StateSource> {
  const backend = createMemoryBackend();
  for (const [bucket, key, value] of rows(index, term, options.members ?? [OWN, OTHER]))
    backend.put(bucket, key, value);
  options.fill?.(backend);
  const file = await writtenFile(backend.snapshot());
  const sent = Buffer.concat([file, createHash("sha256").update(file).digest()]);
  if (options.spoil === true) sent[5000] = (sent[5000] as number) ^ 1;
  return {
    endpoint: `at-${index}`,
    identify: async () => ({ clusterId: options.clusterId ?? METADATA.clusterID, memberId: OTHER }),
    commit: async () => index,
    async *fetch() {
      for (let at = 0; at < sent.length; at += 3_000) yield sent.subarray(at, at + 3_000);
    },
  };
}

function deps(disk: Disk = unsynced, signal = new AbortController().signal): RebuildDeps {
  return {
    disk,
    signal,
    openBackend: (path) => openLevelBackend(path, { disk: unsynced }),
    openStore: inspectLevelBackend,
    discardsOwnData: false,
    say: () => undefined,
    acceptLoss: (objection) => Promise.reject(new Error(objection)),
  };
}

const placesOf = (memberDir: string) => ({
  dataDir: dirname(memberDir),
  walDir: join(memberDir, "wal"),
  walSegmentBytes: SMALL.segmentBytes,
});

/** Opens the state store and the log after it. */
async function startable(memberDir: string): Promise<{ applied: number; last: number; start: number; hard: string }> {
  const { index, term } = await closing(
    await openLevelBackend(stateFiles(memberDir).state, { disk: unsynced }),
    async (store) => storedPoint(store),
  );
  const replay = await openWal(unsynced, join(memberDir, "wal"), { index, term }, SMALL);
  if (replay === undefined) throw new Error("no log");
  await replay.wal.close();
  const { hardState } = replay;
  return {
    applied: index,
    last: replay.wal.lastIndex,
    start: replay.start.index,
    hard: `${hardState.term} ${hardState.vote} ${hardState.commit}`,
  };
}

async function writeStore(memberDir: string, fill: (backend: Backend) => void): Promise<string> {
  const backend = await openLevelBackend(stateFiles(memberDir).state, { disk: unsynced });
  fill(backend);
  await backend.flush();
  await backend.close();
  return memberDir;
}

const withoutQuorum = (source: StateSource): StateSource => ({
  ...source,
  commit: () => Promise.reject(new Error("no leader")),
});

/** Its store has an invalid row. */
async function damagedMember(): Promise<string> {
  return writeStore(await logOf("a", 20, 12), (store) => store.put("members", "7", Buffer.from("{")));
}

/** Puts one key per letter, each in a revision of its own. */
const putting =
  (letters: string, compacted = 0) =>
  (backend: Backend): void => {
    for (const [at, key] of [...letters].entries()) {
      const revision = at + 2;
      const pair = {
        key,
        value: Buffer.from(key),
        modRevision: revision,
        createRevision: letters.indexOf(key) + 2,
        version: 1,
      };
      const isDropped = revision < compacted && letters.slice(at + 1, compacted - 1).includes(key);
      if (!isDropped) backend.put("key", revisionKey(revision, 0), encode(KeyValue, KeyValue.create(pair)));
    }
    if (compacted === 0) return;
    for (const row of [SCHEDULED_COMPACT_REVISION, FINISHED_COMPACT_REVISION])
      backend.put("meta", row, encodeRevision(compacted));
  };

describe.each([true, false])("a store that can be read, beside a quorum: %s", (hasQuorum) => {
  async function sourcesAt(index: number, fill: (backend: Backend) => void): Promise<StateSource[]> {
    const source = await sourceAt(index, 3, { fill });
    return [hasQuorum ? source : withoutQuorum(source)];
  }

  async function memberWith(letters: string): Promise<string> {
    return writeStore(await logOf("a", 20, 20), (backend) => {
      for (const [bucket, key, value] of rows(12, 3, [OWN, OTHER])) backend.put(bucket, key, value);
      putting(letters)(backend);
    });
  }

  test.each([
    [
      "more revisions",
      12,
      putting("x"),
      "MORE keys: this member has 4 keys and revision 5 at entry 12, and the other one 1 key",
    ],
    ["more revisions than its later entries explain", 10, putting("x"), "MORE keys"],
    ["more keys, and the other more revisions", 12, putting("xxxxxxx"), "MORE keys"],
    ["another timeline with fewer keys", 12, putting("uvwxyzabcd"), "may have data that the other one lacks"],
    [
      "another timeline, which the other has overtaken",
      20,
      putting("xxxxxx"),
      "different timelines, and this member has MORE keys",
    ],
    ["more keys, and the other has compacted", 20, putting("xxxxxx", 7), "this member has MORE keys"],
  ])("changes nothing if the store has %s, unless the operator chooses so", async (_what, index, fill, message) => {
    const memberDir = await memberWith("abcd");
    const sources = await sourcesAt(index, fill);
    await expect(rebuildState(placesOf(memberDir), sources, deps())).rejects.toThrow(message);
    expect(readdirSync(memberDir).filter((name) => name.startsWith("state"))).toEqual(["state"]);
    expect(await startable(memberDir)).toMatchObject({ applied: 12 });
    const { aside } = await rebuildState(placesOf(memberDir), sources, { ...deps(), discardsOwnData: true });
    expect(aside).toEqual([join(root, "a", hasQuorum ? "damaged-1" : "damaged-1/member/state")]);
  });

  test("changes nothing if there is no room for the temporary copy from which the store is read", async () => {
    const memberDir = await memberWith("abcd");
    const openStore = () => Promise.reject(Object.assign(new Error("no space left"), { code: "ENOSPC" }));
    const sources = await sourcesAt(12, putting("x"));
    await expect(rebuildState(placesOf(memberDir), sources, { ...deps(), openStore })).rejects.toThrow("no space left");
    expect(readdirSync(memberDir).sort()).toEqual(["state", "wal"]);
    const place = { dataDir: join(root, "a"), walDir: join(memberDir, "wal") };
    const inspected = inspectMember(place, { disk: readOnlyNodeDisk, openStore, userOf: async () => undefined });
    await expect(inspected).rejects.toThrow("no space left");
  });

  test.each([
    ["is ahead", 15, putting("abcdef")],
    ["is behind", 10, putting("ab")],
    ["has changes that the store has lost", 12, putting("abcdef")],
  ])("replaces it if the other member %s", async (_what, index, fill) => {
    const memberDir = await memberWith("abcd");
    await rebuildState(placesOf(memberDir), await sourcesAt(index, fill), deps());
    // Data without visible damage may be an older copy, so a quorum also replaces the log.
    expect(await startable(memberDir)).toMatchObject({ applied: index, last: hasQuorum ? index : 20 });
  });

  test("replaces it if a revision is invalid", async () => {
    const memberDir = await writeStore(await logOf("a", 20, 12), (store) =>
      store.put("key", revisionKey(2, 0), Buffer.from("b")),
    );
    await rebuildState(placesOf(memberDir), await sourcesAt(15, putting("a")), deps());
    expect(await startable(memberDir)).toMatchObject({ applied: 15, last: hasQuorum ? 15 : 20 });
  });
});

describe("a damaged or missing store", () => {
  test("a log that contains the point is kept, and the damaged store is renamed", async () => {
    const memberDir = await damagedMember();
    const rebuilt = await rebuildState(placesOf(memberDir), [await sourceAt(15, 3)], deps());
    expect(rebuilt).toMatchObject({ memberId: OWN, point: { index: 15, term: 3 }, startsAnew: false });
    expect(rebuilt.aside).toEqual([join(root, "a", "damaged-1/member/state")]);
    expect(await startable(memberDir)).toEqual({ applied: 15, last: 20, start: 0, hard: `3 ${OWN} 12` });
    expect(readdirSync(memberDir).sort()).toEqual(["rebuilt", "state", "wal"]);
  });

  test("a log that ends before the point, or has another entry there, restarts after it and keeps term and vote", async () => {
    const short = await logOf("short", 20, 12);
    const rebuilt = await rebuildState(placesOf(short), [await sourceAt(30, 3)], deps());
    expect([rebuilt.startsAnew, rebuilt.aside]).toEqual([true, []]);
    expect(await startable(short)).toEqual({ applied: 30, last: 30, start: 30, hard: `3 ${OWN} 30` });

    const other = await logOf("other", 20, 12);
    await rebuildState(placesOf(other), [await sourceAt(15, 5)], deps());
    expect(await startable(other)).toEqual({ applied: 15, last: 15, start: 15, hard: "5 0 15" });
    await expect(rebuildState(placesOf(await logOf("odd", 20, 12)), [await sourceAt(12, 5)], deps())).rejects.toThrow(
      "do not have the same timeline",
    );
  });

  test("another member is asked if the log was cut after the point", async () => {
    const memberDir = await logOf("cut", 80, 80, 60);
    const first = (await lookAtWal(unsynced, join(memberDir, "wal"), 0))?.content?.index.first as number;
    expect(first).toBeGreaterThan(20);
    const behind = await sourceAt(first - 2, 3);
    await expect(rebuildState(placesOf(memberDir), [behind], deps())).rejects.toThrow(
      `was cut before entry ${first}: use a member with more recent data`,
    );
    const rebuilt = await rebuildState(placesOf(memberDir), [behind, await sourceAt(first - 1, 3)], deps());
    expect(rebuilt).toMatchObject({ from: `at-${first - 1}`, startsAnew: false });
    expect(await startable(memberDir)).toMatchObject({ applied: first - 1, last: 80 });
  });

  test("a member that knows of lost entries needs a new entry of a majority, and keeps its term, vote and notes", async () => {
    const memberDir = await damagedMember();
    for (const name of ["damaged", "nospace-raised"]) writeFileSync(join(memberDir, name), "");
    const source = await sourceAt(30, 3);
    const rebuild = (commit: StateSource["commit"]) =>
      rebuildState(placesOf(memberDir), [{ ...source, commit }], deps());
    await expect(rebuild(() => Promise.reject(new Error("no leader")))).rejects.toThrow(
      "a majority must work without it",
    );
    await expect(rebuild(async () => 31)).rejects.toThrow("its state is outdated");
    expect(readdirSync(memberDir)).toContain("damaged");
    expect((await rebuild(async () => 30)).aside).toEqual([join(root, "a", "damaged-1")]);
    expect(await startable(memberDir)).toEqual({ applied: 30, last: 30, start: 30, hard: `3 ${OWN} 30` });
    expect(readdirSync(memberDir).sort()).toEqual(["nospace-raised", "snap", "state", "wal"]);
  });

  test.each([
    [{ term: 3, vote: OWN, lastIndex: 20 }, false],
    [{ term: 2, vote: OTHER, lastIndex: 2 }, false],
    [{ term: 3, vote: OWN, lastIndex: 21 }, true],
    [{ term: 3, vote: OTHER, lastIndex: 20 }, true],
    [{ term: 4, vote: 0n, lastIndex: 20 }, true],
  ])(
    "a log that looks intact is only kept if it goes as far as when the scrub found damage (%#)",
    async (end, isLost) => {
      const places = placesOf(await damagedMember());
      await markDamagedLog(unsynced, places, end);
      expect((await rebuildState(places, [await sourceAt(20, 3)], deps())).startsAnew).toBe(isLost);
    },
  );

  test("a refused rebuild does not change the member", async () => {
    const memberDir = await damagedMember();
    const refused = async (source: StateSource, why: RegExp | string): Promise<void> => {
      await expect(rebuildState(placesOf(memberDir), [source], deps())).rejects.toThrow(why);
      expect(readdirSync(memberDir).sort()).toEqual(["state", "wal"]);
    };
    await refused(await sourceAt(15, 3, { clusterId: 5n }), "it belongs to cluster 5, and this member to cdf8");
    await refused(await sourceAt(15, 3, { members: [OTHER] }), "it does not know member 1122334455667788 yet");
    await refused(await sourceAt(15, 3, { spoil: true }), "its checksum does not match");
    const interrupted = new AbortController();
    const source = await sourceAt(15, 3);
    const interrupting = {
      ...source,
      async *fetch() {
        yield* source.fetch(undefined);
        interrupted.abort(new Error("interrupted"));
      },
    };
    await expect(rebuildState(placesOf(memberDir), [interrupting], deps(unsynced, interrupted.signal))).rejects.toThrow(
      "interrupted",
    );
    expect(readdirSync(memberDir).sort()).toEqual(["state", "wal"]);
    await expect(rebuildState(placesOf(join(root, "none", "member")), [await sourceAt(15, 3)], deps())).rejects.toThrow(
      "there is no log of a member",
    );
  });

  test("the damaged store stays in place if the log cannot be written", async () => {
    const memberDir = await damagedMember();
    const full: Disk = {
      ...nodeDisk,
      open: async (path) => {
        const file = await unsynced.open(path);
        const write = (): Promise<void> => Promise.reject(new Error("ENOSPC: no space left on device"));
        return file && path.endsWith(".wal") ? Object.assign(file, { write }) : file;
      },
    };
    const done = rebuildState(placesOf(memberDir), [await sourceAt(30, 3)], deps(full));
    await expect(done).rejects.toThrow("no space left");
    expect(readdirSync(memberDir).sort()).toEqual(["state", "wal"]);
    const rebuilt = await rebuildState(placesOf(memberDir), [await sourceAt(30, 3)], deps());
    expect([rebuilt.startsAnew, rebuilt.aside]).toEqual([true, [join(root, "a", "damaged-2/member/state")]]);
  });
});

test.each([
  ["is kept", 15, 20],
  ["restarts", 30, 30],
])(
  "after a power failure at any operation, the member starts or can be rebuilt (the log %s)",
  async (_, point, last) => {
    const [origin, places, source] = [new Machine(), placesOf("/a/member"), await sourceAt(point, 3)];
    const wal = await createWal(origin.disk, places.walDir, METADATA, batch(entries(1, 2, 1), state(1, 2)), SMALL);
    await wal.append(batch(entries(3, 18, 3), state(3, 12, OWN)));
    await wal.close();
    await writeFile(origin.disk, "/a/member/state/DAMAGED", "");
    const rebuild = ({ deps: { disk, openBackend } }: Machine): Promise<unknown> =>
      rebuildState(places, [source], { ...deps(disk), openBackend, openStore: async () => undefined });
    const started = async (machine: Machine) => {
      const booted = await machine.start();
      await release(booted);
      const { applied, hardState, entries: kept, before } = booted.restored;
      return { applied, term: hardState.term, vote: hardState.vote, last: kept.at(-1)?.index ?? before.index };
    };
    const rebuilt = { applied: point, term: 3, vote: OWN, last };
    let refusals = 0;
    for await (const { survivor, isDone } of origin.powerFailures(effort(1, 3), rebuild)) {
      const plain = await started(survivor.crash()).catch((error: Error) => error);
      if (isDone) {
        expect(plain).toEqual(rebuilt);
      } else if (plain instanceof Error) {
        expect(plain.message).toMatch(
          /store is damaged|the log cannot replace it|and the state store is missing or new/,
        );
        refusals++;
      } else {
        // If the damaged store was renamed and no other is in place yet, the member applies its whole log.
        expect(plain).toEqual(plain.applied === 0 ? { ...rebuilt, applied: 0, last: 20 } : rebuilt);
      }
      await rebuild(survivor);
      expect(await started(survivor)).toEqual(rebuilt);
    }
    expect(refusals).toBeGreaterThan(0);
  },
);

describe("quorate inspect", () => {
  const look = (name: string): Promise<Inspected> =>
    inspectMember(
      { dataDir: join(root, name), walDir: join(root, name, "member", "wal") },
      { disk: readOnlyNodeDisk, openStore: inspectLevelBackend, userOf: async () => undefined },
    );
  const withStore = (memberDir: string, index: number): Promise<string> =>
    writeStore(memberDir, (backend) => {
      for (const [bucket, key, value] of rows(index, 3, [OWN, OTHER, 8n])) backend.put(bucket, key, value);
    });

  test("reports the data and the member with the most recent log, and changes nothing", async () => {
    await withStore(await logOf("a", 20, 12), 10);
    await withStore(await logOf("b", 22, 12), 12);
    const before = readdirSync(root, { recursive: true }).sort();
    const a = await look("a");
    expect(a).toMatchObject({
      memberId: OWN,
      clusterId: METADATA.clusterID,
      log: { firstIndex: 1, lastIndex: 20, lastTerm: 3, term: 3, vote: OWN, commit: 12, tornBytes: 0 },
      state: { appliedIndex: 10, appliedTerm: 3, revision: 1 },
      damage: [],
    });
    expect(a.members.map(({ id }) => id)).toEqual([OTHER, 8n, OWN]);
    const verdict = verdictOn([a, await look("b")]);
    expect([verdict.best?.dataDir, verdict.hasQuorum, verdict.remarks]).toEqual([join(root, "b"), false, []]);
    expect(readdirSync(root, { recursive: true }).sort()).toEqual(before);
  });

  test("reports file and offset of damage, and chooses damaged data only if its state is later and whole", async () => {
    await withStore(await logOf("a", 20, 12), 10);
    const memberDir = await logOf("b", 60, 12);
    await withStore(memberDir, 10);
    const wal = join(memberDir, "wal");
    const segment = join(wal, readdirSync(wal).sort()[2] as string);
    const file = await unsynced.open(segment);
    await file?.write(Buffer.from([0xff]), 1_000);
    await file?.close();
    const b = await look("b");
    expect(b.damage).toEqual([expect.stringMatching(new RegExp(`${segment} is damaged at offset \\d+`))]);
    expect(b.log?.lastIndex).toBeGreaterThan(20);
    const readable = { revision: 1, term: 3, index: 40, unapplied: 30, lacks: [] };
    expect(verdictOn([await look("a"), { ...b, readable }]).best?.dataDir).toBe(b.dataDir);
    const verdict = verdictOn([
      await look("a"),
      { ...b, readable: { ...readable, lacks: ["the values of some keys"] } },
    ]);
    expect(verdict.best?.dataDir).toBe(join(root, "a"));
    expect(verdict.remarks).toEqual([expect.stringContaining("keep its data")]);

    const empty = verdictOn([await look("nowhere")]);
    expect([empty.best, (await look("nowhere")).damage]).toEqual([undefined, ["there is no data of a member here"]]);
    expect((await look("a/member/wal")).damage).toEqual([
      expect.stringMatching(/directory of a log: .*DATA-DIR,WAL-DIR/),
    ]);
  });

  test("a member that is started while its data is read is reported as running, not as damaged", async () => {
    const memberDir = await damagedMember();
    const place = { dataDir: join(root, "a"), walDir: join(memberDir, "wal") };
    const deps = { disk: readOnlyNodeDisk, openStore: inspectLevelBackend };
    const users = [undefined, { pid: undefined }];
    const found = await inspectMember(place, { ...deps, userOf: async () => users.shift() });
    expect(found).toMatchObject({ isRunning: true, runsAs: undefined, damage: [] });
    expect((await look("a")).damage).toHaveLength(1);
  });

  test("does not recommend a majority that has bootstrapped the cluster again on empty disks", async () => {
    await withStore(await logOf("a", 20, 12), 10);
    const old = await look("a");
    const log = { firstIndex: 1, lastIndex: 7, lastTerm: 9, term: 9, vote: OTHER, commit: 7, tornBytes: 0 };
    const empty = [OTHER, 8n].map((memberId) => ({ ...old, dataDir: `new${memberId}`, memberId, log }));
    expect(verdictOn([...empty, old])).toEqual({
      best: undefined,
      hasQuorum: false,
      remarks: [expect.stringContaining(`${old.dataDir} has committed entries up to`)],
    });
  });

  test("reports that an intact majority does not need --force-new-cluster", async () => {
    const a = { ...(await withLog("a")), memberId: OWN };
    const b = { ...(await withLog("b")), memberId: OTHER };
    expect(verdictOn([a, b]).hasQuorum).toBe(true);
    expect(verdictOn([a, { ...b, clusterId: 1n }]).best).toBeUndefined();
    expect(verdictOn([a, { ...b, isRunning: true, log: undefined, memberId: undefined }]).remarks).toEqual([
      `a member is running on ${b.dataDir}: stop it first, or inspect a copy of the directory`,
    ]);

    // A change that may not be committed counts both ways: the membership before it and the one after it.
    const alone = { ...a, voters: [...a.voters, { index: 20, ids: [OWN] }] };
    expect([verdictOn([alone, b]).hasQuorum, verdictOn([alone]).hasQuorum]).toEqual([true, false]);
    const known = { ...alone, log: { ...alone.log, commit: 20 } as InspectedLog };
    expect(verdictOn([known]).hasQuorum).toBe(true);

    async function withLog(name: string): Promise<Inspected> {
      await withStore(await logOf(name, 20, 12), 10);
      return await look(name);
    }
  });
});
