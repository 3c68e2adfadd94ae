import { cp, mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { ENTRY_NORMAL } from "../../../raft/types.ts";
import { variableOf } from "../../../src/server/config/sources.ts";
import { release } from "../../../src/server/datadir/start/member-data.ts";
import { raisedByClock } from "../../../src/server/datadir/timeline/raised-revision.ts";
import { readTimelineFile } from "../../../src/server/datadir/timeline/timeline-file.ts";
import type { Backend } from "../../../storage/backend.ts";
import type { Disk } from "../../../storage/disk/disk.ts";
import { nodeDisk } from "../../../storage/disk/node-disk.ts";
import { CONF_STATE, CONSISTENT_INDEX, encodeUint64, memberKey, revisionKey, TERM } from "../../../storage/schema.ts";
import { openLevelBackend } from "../../../storage/store/level-backend.ts";
import { memberJson } from "../../../storage/stored-json.ts";
import { temporaryDirectory } from "../../embed/fixtures.ts";
import { extractRecording } from "../../support/released-data.ts";
import { flipped, openMember, snapshotOf } from "./saved-state.ts";
import { failed, misused, typed as typedWith } from "./terminal.ts";

const ROWS = 500;
const KEEP = "--bump-revision=0";
const PEERS = "a=http://127.0.0.1:1,b=http://127.0.0.1:2";

const bytes = await snapshotOf((backend) => {
  for (let i = 0; i < ROWS; i++) {
    const kv = { key: `k${i % 300}`, value: Buffer.alloc(200, i), version: 1, lease: 0n };
    const pair = KeyValue.create({ ...kv, createRevision: i + 2, modRevision: i + 2 });
    backend.put("key", revisionKey(i + 2, 0), encode(KeyValue, pair));
  }
  backend.put("meta", CONSISTENT_INDEX, encodeUint64(1_000));
  backend.put("meta", TERM, encodeUint64(9));
  backend.put("meta", CONF_STATE, Buffer.from('{"voters":[7],"auto_leave":false}'));
  const record = {
    id: 7n,
    name: "old",
    peerURLs: ["http://old:1"],
    clientURLs: ["http://old:2"],
    role: "voter" as const,
  };
  backend.put("members", memberKey(7n), Buffer.from(memberJson(record)));
});

const SEGMENT_BYTES = 65_536;
/** Each restore would otherwise write 64 MB of zeros for its log. */
const smallDisk: Disk = {
  ...nodeDisk,
  async create(path) {
    const created = await nodeDisk.create(path);
    const allocate = created.allocate.bind(created);
    created.allocate = (size) => allocate(Math.min(size, SEGMENT_BYTES));
    return created;
  },
};
const typed: typeof typedWith = (words, changed, program) => typedWith(words, { disk: smallDisk, ...changed }, program);

let root: string;
let file: string;
beforeEach(async () => {
  root = temporaryDirectory();
  file = join(root, "saved.db");
  await writeFile(file, bytes);
});

const A = { name: "a", "initial-cluster": PEERS, "initial-advertise-peer-urls": "http://127.0.0.1:1" };

/** The command line that restores member a. A later flag overrides an earlier one. */
function restore(dir: string, source = file, ...more: string[]): string[] {
  const flags = Object.entries({ ...A, "data-dir": dir }).map(([name, value]) => `--${name}=${value}`);
  return ["restore", source, ...flags, ...more];
}

const started = (dir: string) => openMember({ ...A, "data-dir": dir, "wal-segment-bytes": `${SEGMENT_BYTES}` });

async function left(): Promise<string[]> {
  return (await readdir(root)).filter((name) => !name.endsWith(".db"));
}

describe("quorate restore", () => {
  test("raises the revision on a new disk too, except under the name etcdutl or with --bump-revision", async () => {
    const least = raisedByClock(501, Date.now());
    const made = async (name: string, program: "quorate" | "etcdctl" | "etcdutl", ...flags: string[]) => {
      const { out, err } = await typed(["snapshot", ...restore(join(root, name), file, ...flags)], {}, program);
      const [, revision, members] = /revision (\d+),.* of (\d+) in/.exec(out) ?? [];
      expect(revision, err).toBeDefined();
      return { isRaised: Number(revision) >= least, members: Number(members) };
    };
    expect(await made("a", "quorate")).toEqual({ isRaised: true, members: 1 });
    expect(await made("b", "etcdctl")).toEqual({ isRaised: true, members: 1 });
    expect(await made("c", "etcdutl")).toEqual({ isRaised: false, members: 2 });
    expect(await made("d", "quorate", KEEP)).toEqual({ isRaised: false, members: 2 });
  });

  const VOTERS = [
    { name: "a", urls: ["http://127.0.0.1:1"] },
    { name: "b", urls: ["http://127.0.0.1:2"] },
  ];

  async function birthAfter(name: string, ...flags: string[]) {
    const { code, err } = await typed(restore(join(root, name), file, ...flags));
    expect(code, err).toBe(0);
    return { err, birth: (await readTimelineFile(nodeDisk, join(root, name, "member"))).birth };
  }

  test("members that are restored from one file record the same voters to replace, and no word", async () => {
    const asB = ["--name=b", "--initial-advertise-peer-urls=http://127.0.0.1:2"];
    const expected = { replaces: VOTERS, isAlone: false, formerRevision: 501, revision: expect.any(Number) };
    expect(await birthAfter("a")).toEqual({
      birth: expected,
      err: expect.stringContaining("serves when 1 of b has joined"),
    });
    expect((await birthAfter("b", ...asB)).birth).toEqual(expected);
  });

  test("--confirm-lost gives a word for the voter that does not answer", async () => {
    const { err, birth } = await birthAfter("a", "--confirm-lost");
    expect(birth?.replaces.map(({ name, isLost }) => `${name} ${isLost}`)).toEqual(["a false", "b true"]);
    expect(err).not.toContain("serves when");
  });

  test("--bump-revision=auto follows the clock, and prints the flags with which the others form the same cluster", async () => {
    const asB = ["--name=b", "--initial-advertise-peer-urls=http://127.0.0.1:2"];
    const revisionIn = (out: string) => Number(/revision (\d+)/.exec(out)?.[1]);
    const clusterIn = (out: string) => / in cluster ([0-9a-f]+)/.exec(out)?.[1];
    const earlierRecovery = raisedByClock(501, Date.now());
    const first = await typed(restore(join(root, "a"), file, "--bump-revision=auto"));
    expect(revisionIn(first.out), first.err).toBeGreaterThanOrEqual(earlierRecovery);

    const refused = await typed(
      restore(join(root, "b"), file, ...asB, "--bump-revision=auto", `--initial-cluster=${PEERS.split(",").reverse()}`),
    );
    expect([refused.code, refused.err, await left()]).toEqual([1, expect.stringContaining("auto only for a,"), ["a"]]);

    const flags = /for the other members, use (.*)/.exec(first.err)?.[1]?.split(" ") ?? [];
    const second = await typed(restore(join(root, "b"), file, ...asB, ...flags));
    expect([revisionIn(second.out), clusterIn(second.out)]).toEqual([revisionIn(first.out), clusterIn(first.out)]);
  });

  test("--bump-revision=auto is refused for several members and an archive, because they cannot use the clock", async () => {
    const { err } = await typed(restore(join(root, "a"), `file://${root}`, "--bump-revision=auto"));
    expect([err, await left()]).toEqual([expect.stringContaining("auto needs a single member"), []]);
  });

  test("with --join, exactly one founder takes --bump-revision=auto, whatever the names are", async () => {
    const urls = { z: "http://127.0.0.1:1", a: "http://127.0.0.1:2" };
    const codes: Record<string, unknown> = {};
    for (const [name, url] of Object.entries(urls)) {
      const path = join(root, `${name}.yaml`);
      const joining = { join: `${urls.a},${urls.z}`, "join-token-file": join(root, "token") };
      await writeFile(
        path,
        JSON.stringify({ name, "data-dir": join(root, name), "initial-advertise-peer-urls": url, ...joining }),
      );
      codes[name] = (await typed(["restore", file, "--config-file", path, "--bump-revision=auto"])).code;
    }
    expect(codes).toEqual({ z: 0, a: 1 });
  });

  test("--before-entry raises the revision", async () => {
    const source = join(root, "a");
    await typed(restore(source, file, KEEP));
    const data = await started(source);
    const index = data.wal.lastIndex + 1;
    await data.wal.append({
      entries: [{ index, term: 1, type: ENTRY_NORMAL, data: Buffer.alloc(0) }],
      hardState: undefined,
      mustSync: true,
    });
    await release(data);
    const { code, out, err } = await typed(restore(join(root, "b"), source, `--before-entry=${index}`));
    expect(code, err).toBe(0);
    expect(out).toMatch(/revision \d{10}/);
  });

  test("--config-file makes the same member as its flags, and a flag has precedence", async () => {
    const [dir, other, path] = [join(root, "a"), join(root, "other"), join(root, "a.yaml")];
    await writeFile(path, JSON.stringify({ ...A, "data-dir": dir, "initial-cluster-token": "t", nmae: "b" }));
    const { out } = await typed(restore(join(root, "flags"), file, "--initial-cluster-token=t", KEEP));
    const made = (at: string) => ({
      code: 0,
      out: out.replace(/^[^:]*/, at),
      err: expect.stringContaining("unknown key nmae"),
    });
    expect(await typed(["restore", file, "--data-dir", other, "--config-file", path, KEEP])).toEqual(made(other));
    expect(await typed(["restore", file, "--config-file", path, KEEP])).toEqual(made(dir));
    await release(await started(dir));
  });

  test("takes all flags of a member beside a source, and that member then replaces the voters of its settings", async () => {
    const { birth } = await birthAfter("a", "--listen-peer-urls", "http://127.0.0.1:1", "--heal=true");
    expect(birth).toMatchObject({ replaces: VOTERS, isAlone: false, formerRevision: 501 });
  });

  /** Gives this process the variables of member a, whose log has its own directory. */
  function setVariables(): { dir: string; walDir: string } {
    const [dir, walDir] = [join(root, "a"), join(root, "log")];
    for (const [name, value] of Object.entries({ ...A, "data-dir": dir, "wal-dir": walDir }))
      vi.stubEnv(variableOf(name), value);
    onTestFinished(() => void vi.unstubAllEnvs());
    return { dir, walDir };
  }

  test("takes the variables of a member, also if --data-dir repeats its directory", async () => {
    const { dir, walDir } = setVariables();
    for (const more of [[], [`--data-dir=${dir}/`, "--discard-own-data"]]) {
      const { code, out, err } = await typed(["restore", file, "--confirm-lost", ...more]);
      expect(code, err).toBe(0);
      expect(out).toContain("(a) of 1");
      await release(await openMember({ ...A, "data-dir": dir, "wal-dir": walDir }));
    }
  });

  test("asks for the later writes of the member's archive, unless that archive is the source", async () => {
    const { dir } = setVariables();
    const own = `file://${extractRecording("87fa686a", "cluster", root)}/archive`;
    await cp(join(root, "archive"), join(root, "copy"), { recursive: true });
    vi.stubEnv(variableOf("archive"), own);
    const restoreUrl = (url: string) => typed(["restore", url, "--to-revision=70", "--yes"]);
    expect(await restoreUrl(`file://${root}/copy`)).toMatchObject({
      code: 1,
      err: expect.stringMatching(/Loss: .*archive.* later writes.*--skip-archived-writes\n/s),
    });
    expect(await nodeDisk.list(dir)).toEqual([]);
    const { code, err } = await restoreUrl(`${own}/`);
    expect(code, err).toBe(0);
  });

  test("asks for each of several open timelines, although the file has a higher revision", async () => {
    const { dir } = setVariables();
    const own = join(extractRecording("87fa686a", "cluster", root), "archive");
    const other = join(extractRecording("34bf4af3", "cluster", join(root, "other")), "archive");
    const timelines = ["ce8136eb274e3a2b", "9526d29bafec4523"] as const;
    await cp(join(other, timelines[1]), join(own, timelines[1]), { recursive: true });
    vi.stubEnv(variableOf("archive"), `file://${own}`);
    const refused = await typed(["restore", file, "--yes"]);
    expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("--skip-archived-writes") });
    for (const id of timelines) expect(refused.err).toMatch(new RegExp(`timeline ${id} .* 77, on one of 2 open`));
    expect(await nodeDisk.list(dir)).toEqual([]);
    const { code, err } = await typed(["restore", file, "--yes", "--skip-archived-writes"]);
    expect(code, err).toBe(0);
  });

  test("another directory, a drill and etcd's names take no variable of a member", async () => {
    const { dir } = setVariables();
    for (const [program, ...words] of [
      ["quorate", "restore", `--data-dir=${root}/copy`, "--discard-own-data"],
      ["quorate", "restore", `--data-dir=${dir}`, "--drill"],
      ["etcdutl", "snapshot", "restore", `--data-dir=${dir}`],
      ["etcdctl", "snapshot", "restore", `--data-dir=${dir}`],
    ] as const) {
      const { code, out, err } = await typed([...words, file], {}, program);
      expect(code, err).toBe(0);
      expect(out).toContain("(default) of 1");
      await rm(dir, { recursive: true, force: true });
    }
    expect(await left()).toEqual(["copy"]);
  });

  test.each(["utf8", "utf16le"] as const)("--config-file may have a byte order mark, in %s", async (encoding) => {
    const path = join(root, "a.yaml");
    await writeFile(path, `\ufeffdata-dir: ${join(root, "a")}\r\n`, encoding);
    const { code, err } = await typed(["restore", file, "--config-file", path, KEEP]);
    expect(code, err).toBe(0);
    expect(await left()).toEqual(["a", "a.yaml"]);
  });

  test("creates no directory whose name the shell was meant to expand", async () => {
    const { code, err } = await typed(restore(join(root, "$HOME"), file, KEEP));
    expect([code, err]).toEqual([1, expect.stringContaining("does not expand")]);
    expect(await left()).toEqual([]);
  });

  test("--config-file must exist, and name the members", async () => {
    const path = join(root, "a.yaml");
    const error = async (named = path) => (await typed(["restore", file, `--config-file=${named}`])).err;
    expect(await error("")).toContain("flag needs an argument");
    expect(await error()).toContain("cannot read --config-file");
    await writeFile(path, JSON.stringify({ "data-dir": join(root, "a"), "discovery-srv": "members.invalid" }));
    expect(await error()).toContain("name all of them with --initial-cluster");
    expect(await left()).toEqual(["a.yaml"]);
  });

  test("N-9: the content is restored without the old cluster, and the log starts after the founding entries of the new one", async () => {
    const dir = join(root, "a");
    const { code, out } = await typed(restore(dir, file, KEEP));
    expect(code).toBe(0);
    expect(out).toMatch(/revision 501, 300 keys, 0 leases; member [0-9a-f]+ \(a\) of 2 in cluster [0-9a-f]+\n$/);
    const data = await started(dir);
    const { machine, restored, isBootstrapping, memberId } = data;
    expect(isBootstrapping).toBe(true);
    expect(machine.mvcc.currentRevision).toBe(501);
    const members = machine.cluster.members().map(({ name, clientURLs }) => [name, ...clientURLs].join());
    expect(members.sort()).toEqual(["a", "b"]);
    expect(machine.cluster.member(memberId)?.name).toBe("a");
    expect(machine.confState.voters).toHaveLength(2);
    expect(restored).toMatchObject({
      applied: 2,
      before: { index: 2, term: 1 },
      entries: [],
      storedFrom: 3,
      hardState: { term: 1, vote: 0n, commit: 2 },
    });
    await release(data);
  });

  test("the cluster id is the same for the same file, and differs for other content", async () => {
    const clusterOf = async (source: string, ...flags: string[]): Promise<string | undefined> => {
      const { code, out } = await typed(restore(join(root, `${Math.random()}`), source, KEEP, ...flags));
      expect(code).toBe(0);
      return / in cluster ([0-9a-f]+)/.exec(out)?.[1];
    };
    const first = await clusterOf(file);
    expect(await clusterOf(file, "--name=b", "--initial-advertise-peer-urls=http://127.0.0.1:2")).toBe(first);
    const raw = join(root, "raw.db");
    await writeFile(raw, bytes.subarray(0, -32));
    expect(await clusterOf(raw, "--skip-hash-check")).toBe(first);
    expect(await clusterOf(file, "--bump-revision=5", "--mark-compacted")).not.toBe(first);
    expect(await clusterOf(file, "--initial-cluster-token=other")).not.toBe(first);
  });

  test("damaged, incomplete and unrelated files are refused, and no directory is left", async () => {
    const SKIP = "--skip-hash-check";
    const badPage = flipped(bytes, 4 * 4096 + 8);
    const badRow = await snapshotOf((backend) => backend.put("key", "nonsense", Buffer.from("x")));
    const copiedDb = /^Error: .* page \d+ .* A db that was copied while etcd was running is often damaged like this: /;
    const cases: readonly (readonly [string, Buffer, RegExp, ...string[]])[] = [
      ["a value", flipped(bytes, 9_000), /^Error: expected sha256 [0-9a-f]{64}, got [0-9a-f]{64}: .* is damaged/],
      ["a byte of the hash", flipped(bytes, bytes.length - 1), /^Error: expected sha256 /],
      ["cut within", bytes.subarray(0, -5_000), /^Error: .*bad\.db is incomplete: it has \d+ bytes, and a snapshot/],
      ["cut by pages", bytes.subarray(0, -8_192), /^Error: .* is incomplete: /],
      ["cut within the hash", bytes.subarray(0, -5), /^Error: .* is incomplete: /],
      ["the hash is gone", bytes.subarray(0, -32), /^Error: snapshot missing hash but --skip-hash-check=false: /],
      ["cut, not checked", bytes.subarray(0, -8_192), /^Error: .* is incomplete: /, SKIP],
      ["a page, not checked", badPage, /^Error: .*: the database file is damaged: page \d+/, SKIP],
      ["a page of a copied db", badPage.subarray(0, -32), copiedDb, SKIP],
      ["line end", Buffer.concat([bytes, Buffer.from("\n")]), /^Error: .* is damaged: it has \d+ bytes, and a snap/],
      ["zeros", Buffer.alloc(5_120), /^Error: .*bad\.db: the file of 5120 bytes is not a bbolt database/],
      ["empty", Buffer.alloc(0), /^Error: .*bad\.db is empty: /, SKIP],
      ["an invalid row", badRow, /the bucket key has a row 6e6f6e73656e7365, which is not a revision/],
    ];
    const path = join(root, "bad.db");
    expect(await typed(restore(join(root, "a"), path))).toEqual(failed(`open ${path}: no such file or directory`));
    for (const [what, content, message, ...flags] of cases) {
      await writeFile(path, content);
      const { code, err } = await typed(restore(join(root, "deep", "a"), path, ...flags));
      expect([code, err, await left()], what).toEqual([1, expect.stringMatching(message), []]);
    }
  });

  test("a directory that is not empty is refused and not changed", async () => {
    const dir = join(root, "a");
    await mkdir(dir);
    await writeFile(join(dir, "precious"), "1");
    const message = `data-dir "${dir}" not empty or could not be read: choose another one`;
    expect(await typed(restore(dir))).toEqual(failed(message));
    expect(await readdir(dir)).toEqual(["precious"]);
    const asWalDir = restore(join(root, "b"), file, `--wal-dir=${dir}`);
    expect(await typed(asWalDir)).toEqual(failed(`wal-dir "${dir}" not empty: choose another one`));
    expect(await left()).toEqual(["a"]);
  });

  test("empty directories are accepted, and are empty again after a failure", async () => {
    const dir = join(root, "a");
    const wal = join(root, "wal");
    await mkdir(dir);
    await mkdir(wal);
    const words = restore(dir, file, `--wal-dir=${wal}`, KEEP);
    expect(await typed(words, { openBackend: () => Promise.reject(new Error("no room")) })).toEqual(failed("no room"));
    const disk: Disk = {
      ...smallDisk,
      syncDirectory: (path) => (path === wal ? Promise.reject(new Error("EIO")) : nodeDisk.syncDirectory(path)),
    };
    expect(await typed(words, { disk })).toEqual(failed("EIO"));
    expect([await readdir(dir), await readdir(wal)]).toEqual([[], []]);
    expect((await typed(words)).code).toBe(0);
    await expect(started(dir)).rejects.toThrow("give this member its log back (--wal-dir)");
  });

  test("a member that was killed while it staged a store is not taken for the remains of a restore", async () => {
    const dir = join(root, "a");
    expect((await typed(restore(dir, file, `--wal-dir=${join(root, "wal")}`))).code).toBe(0);
    await mkdir(join(dir, "member/state.new"));
    const message = `data-dir "${dir}" not empty or could not be read: choose another one`;
    const { code, err } = await typed(restore(dir));
    expect([code, ...err.split("\n", 2)]).toEqual([
      1,
      `Error: ${message}`,
      expect.stringMatching(/^To replace that data/),
    ]);
    await expect(started(dir)).rejects.toThrow(/contains the data of a member.*: set the --wal-dir of this member/);
  });

  test("an interrupted restore removes its files", async () => {
    const interrupt = new AbortController();
    const openBackend = (path: string): Promise<Backend> => {
      interrupt.abort(new Error("interrupted (SIGINT)"));
      return openLevelBackend(path);
    };
    const result = await typed(restore(join(root, "a")), { openBackend, interruption: () => interrupt.signal });
    expect([result, await left()]).toEqual([failed("interrupted (SIGINT)"), []]);
  });

  test("the remains of a killed restore are not used by a start or by another restore", async () => {
    const dir = join(root, "a");
    const shapes: string[] = [];
    /** Copies the directory whenever its shape has changed. */
    const copyStep = async (): Promise<void> => {
      const shape = (await readdir(dir, { recursive: true }).catch(() => []))
        .filter((name) => /^member(\/(state[^/]*|wal(\/.*\.wal)?))?$/.test(name))
        .sort()
        .join()
        .replace(/[0-9a-f]{16}/g, "N");
      if (shapes.at(-1) === shape) return;
      const copy = join(root, `step${shapes.length}.db`);
      shapes.push(shape);
      await cp(dir, copy, { recursive: true, filter: (path) => !path.includes("/lock.") }).catch(() => undefined);
    };
    const disk = new Proxy(smallDisk, {
      get: (target, name) => {
        const value: unknown = Reflect.get(target, name);
        if (typeof value !== "function") return value;
        return (...args: unknown[]) => copyStep().then(() => value.apply(target, args));
      },
    });
    const openBackend = (path: string): Promise<Backend> => openLevelBackend(path).finally(copyStep);
    expect((await typed(restore(dir, file, KEEP), { disk, openBackend })).code).toBe(0);
    expect(shapes).toEqual([
      "",
      "member",
      "member,member/state.new",
      "member,member/state-N-N",
      "member,member/state-N-N,member/wal",
      "member,member/state-N-N,member/wal,member/wal/N-N.wal",
      "member,member/state,member/wal,member/wal/N-N.wal",
    ]);
    for (const [i, shape] of shapes.entries()) {
      const copy = join(root, `step${i}.db`);
      if (shape === "") continue;
      const { code, err } = await typed(restore(copy));
      expect([code, err], shape).toEqual([1, expect.stringContaining(`data-dir "${copy}"`)]);
      const isUndecided = /state[.-]/.test(shape);
      if (isUndecided) expect(err).toContain("contains the remains of an interrupted restore");
      if (shape.endsWith(".wal")) {
        const data = await started(copy);
        expect(data.machine.mvcc.currentRevision, shape).toBe(501);
        await release(data);
      } else if (isUndecided) {
        await expect(started(copy)).rejects.toThrow("restore the backup again into an empty directory");
        expect((await readdir(join(copy, "member"))).some((name) => /^state[.-]/.test(name))).toBe(true);
      }
    }
  });
});

describe("the command line", () => {
  test("prints the flags with --help", async () => {
    const [ofRestore, ofImport] = [await typed(["restore", "--help"]), await typed(["import", "-h"])];
    expect([ofRestore.code, ofImport.code]).toEqual([0, 0]);
    expect(ofRestore.out).toMatch(
      /^Usage: quorate restore \[FILE\|URL\|DATA-DIR\] --data-dir DIR \[flags\]\n[\s\S]*--skip-hash-check /,
    );
    expect(ofImport.out).toMatch(/^Usage: quorate import ETCD-DATA-DIR[\s\S]*--etcd-wal-dir /);
    expect(ofImport.out).not.toContain("--skip-hash-check");
  });

  test("has the error texts and exit codes of etcdutl", async () => {
    const dir = join(root, "a");
    const cases: readonly (readonly [readonly string[], number, string])[] = [
      [["restore"], 1, 'required flag(s) "data-dir" not set'],
      [["restore", `--data-dir=${dir}`], 128, "snapshot restore requires exactly one argument"],
      [["restore", file, "more", `--data-dir=${dir}`], 128, "snapshot restore requires exactly one argument"],
      [restore(dir, file, "--skip-hash-check", "false"), 128, "snapshot restore requires exactly one argument"],
      [["import", `--data-dir=${dir}`], 128, "import requires exactly one argument, the data directory of an etcd"],
      [restore(dir, file, "--bump-revision=5"), 128, "--mark-compacted required if --bump-revision > 0"],
      [restore(dir, file, "--mark-compacted"), 128, "--mark-compacted has a meaning only with --bump-revision > 0"],
      [
        restore(dir, file, "--bump-revision=-1", "--mark-compacted"),
        1,
        'invalid argument "-1" for "--bump-revision" flag: not a whole number from 0 to 2^53 - 1',
      ],
      [
        restore(dir, file, `--bump-revision=${Number.MAX_SAFE_INTEGER}`, "--mark-compacted"),
        1,
        "--bump-revision 9007199254740991 raises revision 501 beyond 2^53 - 1: choose a smaller one",
      ],
      [
        ["restore", file, `--data-dir=${dir}`, "--name", "x"],
        1,
        'couldn\'t find local name "x" in the initial cluster configuration: add x=http://localhost:2380 to --initial-cluster',
      ],
      [
        ["restore", file, `--data-dir=${dir}`, "--initial-cluster=default=http://localhost:1"],
        1,
        "--initial-cluster has default=http://localhost:1 but missing from --initial-advertise-peer-urls=http://localhost:2380",
      ],
    ];
    for (const [words, code, message] of cases)
      expect(await typed(words), words.join(" ")).toEqual(failed(message, code));
    expect(await typed(["restore", file, "--nonsense"])).toEqual(
      misused("restore", "flag provided but not defined: -nonsense"),
    );
    expect(await typed(["import", file, "--skip-hash-check"])).toEqual(
      misused("import", "unknown flag: --skip-hash-check"),
    );
    expect(await typed(["restore", file, "--data-dir"])).toEqual(
      misused("restore", "flag needs an argument: --data-dir"),
    );
    expect(await left()).toEqual([]);
  });
});
