import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { adopt } from "../../src/cli/adopt.ts";
import { parseConfig } from "../../src/config/config.ts";
import { bootstrap } from "../../src/datadir/bootstrap.ts";
import { readSnapFile, snapFilesIn } from "../../src/datadir/etcd/etcd-snap-files.ts";
import { release } from "../../src/datadir/member-data.ts";
import { PeerCallError } from "../../src/peer/transport.ts";
import { nodeDisk, readOnlyNodeDisk } from "../../storage/disk/node-disk.ts";
import { openLevelBackend } from "../../storage/store/level-backend.ts";
import { addition, member, versionChange } from "../datadir/etcd-directory.ts";
import { FakeEnv } from "../platform/fake-env.ts";

const LEARNERS = [7n, 8n, 9n];

let root: string;
let dataDir: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), "quorate-adopt-"));
  dataDir = join(root, "a");
  const urls = ["--initial-advertise-peer-urls=http://a:1", "--initial-cluster=a=http://a:1"];
  const parsed = parseConfig([`--data-dir=${dataDir}`, "--name=a", ...urls], {}, () => "");
  if (parsed.kind !== "run") throw new Error(`parsed as ${parsed.kind}`);
  const ignore = (): void => undefined;
  const data = await bootstrap(parsed.config, {
    env: new FakeEnv(),
    disk: nodeDisk,
    log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
    openBackend: (path) => openLevelBackend(path),
    askPeer: async () => {
      throw new PeerCallError("nobody there", false);
    },
    resolveHost: async (host) => host,
  });
  // Entries of etcd 3.5 do not contain the limit, so it depends on the flag of each member.
  const entries = [versionChange(2, "3.5.0"), ...LEARNERS.map((id, place) => addition(place + 3, member(id, true)))];
  await data.wal.append({ entries, hardState: { term: 2, vote: data.memberId, commit: 5 }, mustSync: true });
  await release(data);
});
afterEach(() => rm(root, { recursive: true, force: true }));

async function run(...words: string[]): Promise<{ readonly code: number; readonly err: string }> {
  let err = "";
  const code = await adopt(words, {
    disk: nodeDisk,
    readOnlyDisk: readOnlyNodeDisk,
    openBackend: (path) => openLevelBackend(path),
    openSource: () => {
      throw new Error("no other member is asked");
    },
    now: () => 0,
    wallTime: () => "now",
    out: () => undefined,
    err: (text) => {
      err += text;
    },
    interruption: () => new AbortController().signal,
  });
  return { code, err };
}

async function learners(): Promise<readonly bigint[] | undefined> {
  const [newest = ""] = await snapFilesIn(nodeDisk, join(dataDir, "member", "snap"));
  return (await readSnapFile(nodeDisk, newest))?.confState.learners;
}

test.each([
  ["the default", [], 1],
  ["--max-learners=2", ["--max-learners=2"], 2],
  ["--max-learners=3", ["--max-learners=3"], 3],
] as const)("adopt --back applies the rest of the log with the limit of the member: %s", async (_, flags, expected) => {
  expect(await run("--back", dataDir, ...flags)).toMatchObject({ code: 0 });
  expect(await learners()).toEqual(LEARNERS.slice(0, expected));
});

test("adopt --back refuses an invalid --max-learners without a change", async () => {
  const before = await readdir(join(dataDir, "member"));
  const { code, err } = await run("--back", dataDir, "--max-learners=many");
  expect(code).toBe(2);
  expect(err).toContain("--max-learners");
  expect(await readdir(join(dataDir, "member"))).toEqual(before);
});
