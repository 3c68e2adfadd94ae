import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { nodeDisk } from "../../storage/disk/node-disk.ts";
import { WalDamagedError } from "../../storage/wal/wal.ts";
import { createWal, openWal } from "../../storage/wal/wal-log.ts";
import { effort } from "../support/effort.ts";
import { etcdBinary as etcd } from "../support/etcdctl.ts";
import { freePorts } from "../support/ports.ts";
import { batch, entries, framesIn, METADATA, NOTHING_APPLIED, SMALL, state, summary } from "./wal-fixtures.ts";

let root: string;
const children: ChildProcess[] = [];

beforeEach(async () => {
  root = await fs.mkdtemp(join(tmpdir(), "quorate-disk-"));
});

afterEach(async () => {
  for (const child of children.splice(0)) child.kill("SIGKILL");
  await fs.rm(root, { recursive: true, force: true });
});

describe("the file system", () => {
  test("creates directories and files that other users cannot read", async () => {
    await nodeDisk.makeDirectory(join(root, "a/b/c"));
    await nodeDisk.makeDirectory(join(root, "a/b/c"));
    const file = await nodeDisk.create(join(root, "a/b/c/file"));
    await file.close();
    expect((await fs.stat(join(root, "a/b"))).mode & 0o777).toBe(0o700);
    expect((await fs.stat(join(root, "a/b/c/file"))).mode & 0o777).toBe(0o600);
    await nodeDisk.syncDirectory(join(root, "a/b/c"));
  });

  test("lists names in order, and none for a missing directory", async () => {
    for (const name of ["b", "a10", "a9", "B"]) await fs.writeFile(join(root, name), "");
    expect(await nodeDisk.list(root)).toEqual(["B", "a10", "a9", "b"]);
    expect(await nodeDisk.list(join(root, "none"))).toEqual([]);
    expect(await nodeDisk.open(join(root, "none"))).toBeUndefined();
  });

  test("reads, writes and allocates by position", async () => {
    const file = await nodeDisk.create(join(root, "file"));
    await file.write(Buffer.from("hello"), 3);
    await file.allocate(3_000_000);
    await file.sync();
    expect(await file.size()).toBe(3_000_000);
    const stat = await fs.stat(join(root, "file"));
    expect(stat.blocks * 512).toBeGreaterThanOrEqual(3_000_000);
    const into = Buffer.alloc(10, 0xff);
    expect(await file.read(into, 2)).toBe(10);
    expect(into.toString("latin1")).toBe("\0hello\0\0\0\0");
    expect(await file.read(into, 2_999_996)).toBe(4);
    expect(await file.read(into, 3_000_000)).toBe(0);
    expect(file.readNow(into.fill(0xff), 2)).toBe(10);
    expect(into.toString("latin1")).toBe("\0hello\0\0\0\0");
    expect([file.readNow(into, 2_999_996), file.readNow(into, 3_000_000)]).toEqual([4, 0]);
    await file.allocate(10);
    expect(await file.size()).toBe(3_000_000);
    await file.close();
    expect(() => file.readNow(into, 2)).toThrow(/^read at 2 of .*file: /);
    const again = await nodeDisk.open(join(root, "file"));
    expect(await again?.read(into, 3)).toBe(10);
    await again?.close();
  });

  test("renames over an existing file, and removes files", async () => {
    await fs.writeFile(join(root, "from"), "new");
    await fs.writeFile(join(root, "to"), "old");
    await nodeDisk.rename(join(root, "from"), join(root, "to"));
    expect(await fs.readFile(join(root, "to"), "utf8")).toBe("new");
    await nodeDisk.remove(join(root, "to"));
    expect(await nodeDisk.list(root)).toEqual([]);
  });

  test("errors contain the operation, the path and the code", async () => {
    await fs.writeFile(join(root, "taken"), "");
    await expect(nodeDisk.create(join(root, "taken"))).rejects.toMatchObject({ code: "EEXIST" });
    await expect(nodeDisk.create(join(root, "taken"))).rejects.toThrow(/^create .*taken: EEXIST/);
    await expect(nodeDisk.list(join(root, "taken"))).rejects.toThrow(/^list .*taken: ENOTDIR/);
    await expect(nodeDisk.remove(join(root, "none"))).rejects.toThrow(/^remove .*none: ENOENT/);
    const file = await nodeDisk.create(join(root, "closed"));
    await file.close();
    await expect(file.sync()).rejects.toThrow(/^fdatasync .*closed/);
  });
});

describe("the lock", () => {
  const module = new URL("../../storage/disk/node-disk.ts", import.meta.url).href;

  /** Starts a process that tries to lock the path and reports the result. It runs until it is killed. */
  function contender(path: string): { readonly child: ChildProcess; readonly said: Promise<string> } {
    const script = `import(${JSON.stringify(module)})
      .then((m) => m.nodeDisk.lock(${JSON.stringify(path)}))
      .then(() => console.log("held"), (error) => console.log(error.message));
      setInterval(() => {}, 1000);`;
    const child = spawn(process.execPath, ["--import", "tsx", "-e", script], { stdio: ["ignore", "pipe", "inherit"] });
    children.push(child);
    const said = new Promise<string>((resolve, reject) => {
      child.stdout.once("data", (chunk: Buffer) => resolve(chunk.toString().trim()));
      child.once("exit", (code) => reject(new Error(`ended with ${code}`)));
    });
    return { child, said };
  }

  async function kill(child: ChildProcess): Promise<void> {
    child.kill("SIGKILL");
    await once(child, "exit");
  }

  test("is held until it is released", async () => {
    const path = join(root, "lock");
    const lock = await nodeDisk.lock(path);
    await expect(nodeDisk.lock(path)).rejects.toThrow(`this process (${process.pid}) already holds the lock`);
    await lock.release();
    expect(await fs.readdir(root)).toEqual([]);
    await (await nodeDisk.lock(path)).release();
  });

  test("blocks other processes while its process runs, and no longer after that was killed", async () => {
    const path = join(root, "lock");
    const { child, said } = contender(path);
    expect(await said).toBe("held");
    await expect(nodeDisk.lock(path)).rejects.toThrow(`process ${child.pid} holds the lock: stop that process`);
    await kill(child);
    const lock = await nodeDisk.lock(path);
    expect(await nodeDisk.list(root)).toHaveLength(1);
    await lock.release();
    expect(await nodeDisk.list(root)).toEqual([]);
  });

  test("replaces a claim from an earlier boot, a reused or unused process id, and another namespace", async () => {
    const path = join(root, "lock");
    const own = await nodeDisk.lock(path);
    const [name] = (await nodeDisk.list(root)) as [string];
    await own.release();
    const [bootId, namespace, pid, startTime] = name.slice("lock.".length).split("-");
    const parent = process.ppid;
    for (const stale of [
      `0123-${namespace}-${parent}-${startTime}`,
      `${bootId}-${namespace}-${parent}-1`,
      `${bootId}-${namespace}-${2 ** 22 + 1}-${startTime}`,
      `${bootId}-12345-${pid}-${startTime}`,
    ]) {
      await fs.writeFile(`${path}.${stale}`, "");
      await (await nodeDisk.lock(path)).release();
      expect(await nodeDisk.list(root)).toEqual([]);
    }
    await fs.writeFile(`${path}.md`, "not a claim");
    await (await nodeDisk.lock(path)).release();
    expect(await nodeDisk.list(root)).toEqual(["lock.md"]);
  });

  test("is acquired by exactly one of several processes after its holder was killed", async () => {
    const path = join(root, "lock");
    const first = contender(path);
    expect(await first.said).toBe("held");
    await kill(first.child);
    const answers = await Promise.all(Array.from({ length: 4 }, () => contender(path).said));
    expect(answers.filter((answer) => answer === "held")).toHaveLength(1);
    expect(answers.filter((answer) => answer.includes("holds the lock: stop that process"))).toHaveLength(3);
  });
});

describe("a log on this file system", () => {
  test("survives a restart if its last record is cut at any byte, but is refused if a byte has changed", async () => {
    const directory = join(root, "member/wal");
    const wal = await createWal(nodeDisk, directory, METADATA, batch(entries(1, 3, 1), state(1, 1)), SMALL);
    for (let i = 4; i <= 20; i++) await wal.append(batch(entries(i, 1, 1, 400), state(1, i - 1)));
    expect((await wal.read(2, 15, 1e9))?.entries).toHaveLength(14);
    await wal.close();
    const names = await nodeDisk.list(directory);
    expect(names.length).toBeGreaterThan(2);
    const path = join(directory, names.at(-1) as string);
    const content = await fs.readFile(path);
    const { start = 0, end = 0 } = framesIn(content).at(-1) ?? {};
    expect(end).toBeGreaterThan(start);
    const expected = summary({
      entries: [...entries(1, 3, 1), ...Array.from({ length: 17 }, (_, i) => entries(4 + i, 1, 1, 400)).flat()],
      hardState: state(1, 18),
    });
    for (let at = start; at < end; at += effort(5, 1)) {
      await fs.writeFile(path, content.subarray(0, at));
      const replay = await openWal(nodeDisk, directory, NOTHING_APPLIED, SMALL);
      expect(replay && summary(replay)).toEqual(expected);
      expect((await fs.stat(path)).size).toBe(content.length);
      await replay?.wal.close();
    }
    for (let at = 0; at < end; at += effort(131, 13)) {
      const changed = Buffer.from(content);
      changed[at] = (changed[at] as number) ^ 4;
      await fs.writeFile(path, changed);
      await expect(openWal(nodeDisk, directory, NOTHING_APPLIED, SMALL)).rejects.toThrow(WalDamagedError);
      expect((await fs.readFile(path)).equals(changed)).toBe(true);
    }
  });

  test("is refused if synced records follow megabytes that have become zeros", async () => {
    const directory = join(root, "member/wal");
    const options = { ...SMALL, segmentBytes: 8_000_000 };
    const wal = await createWal(nodeDisk, directory, METADATA, batch(entries(1, 3, 1), state(1, 1)), options);
    for (let i = 4; i <= 9; i++) await wal.append(batch(entries(i, 1, 1, 600_000), state(1, i - 1)));
    await wal.close();
    const path = join(directory, (await nodeDisk.list(directory)).find((name) => name.endsWith(".wal")) as string);
    const content = await fs.readFile(path);
    const large = framesIn(content).filter(({ start, end }) => end - start > 600_000);
    await fs.writeFile(path, content.fill(0, large[0]?.start, large[4]?.start));
    await expect(openWal(nodeDisk, directory, NOTHING_APPLIED, options)).rejects.toThrow("proves that it was synced");
  });
});

describe("a log that etcd wrote", () => {
  test("is replayed and continued, and etcd can read it again", async () => {
    const dataDir = join(root, "data");
    const directory = join(dataDir, "member/wal");
    const ports = await freePorts(2);
    const client = `http://127.0.0.1:${ports[0]}`;
    const options = { segmentBytes: 64_000_000 };
    await withEtcd(dataDir, client, `http://127.0.0.1:${ports[1]}`, async () => {
      for (let i = 0; i < 20; i++) await etcdctl(client, "put", `key${i}`, `value${i}`);
    });
    const replay = await openWal(nodeDisk, directory, NOTHING_APPLIED, options);
    if (replay === undefined) throw new Error("etcd wrote no log");
    expect(replay.tornBytes).toBe(0);
    expect(replay.start).toEqual({ index: 0, term: 0 });
    expect(replay.hardState.commit).toBe(replay.wal.lastIndex);
    const puts = [...replay.entries].filter(({ data }) => Buffer.from(data).includes("key"));
    expect(puts).toHaveLength(20);
    const { term } = replay.hardState;
    const hardState = { ...replay.hardState, commit: replay.wal.lastIndex };
    const last = replay.wal.lastIndex;
    await replay.wal.append(batch([{ type: 0, term, index: last + 1, data: Buffer.alloc(0) }], hardState));
    await replay.wal.append(batch([{ type: 0, term, index: last + 2, data: Buffer.alloc(0) }], hardState));
    await replay.wal.close();

    await withEtcd(dataDir, client, `http://127.0.0.1:${ports[1]}`, async () => {
      expect(await etcdctl(client, "get", "key7", "--print-value-only")).toBe("value7\n");
      await etcdctl(client, "put", "after", "all");
    });
    const again = await openWal(nodeDisk, directory, { index: last, term }, options);
    expect(again?.before).toEqual({ index: last, term });
    expect(again?.entries.at(0)).toMatchObject({ index: last + 1, term });
    expect([...(again?.entries ?? [])].some(({ data }) => Buffer.from(data).includes("after"))).toBe(true);
    await again?.wal.close();
  });
});

async function etcdctl(endpoint: string, ...args: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(`${etcd}ctl`, ["--endpoints", endpoint, ...args]);
  return stdout;
}

async function withEtcd(dataDir: string, client: string, peer: string, use: () => Promise<void>): Promise<void> {
  const child = spawn(
    etcd,
    [
      ["--data-dir", dataDir],
      ["--listen-client-urls", client],
      ["--advertise-client-urls", client],
      ["--listen-peer-urls", peer],
      ["--initial-advertise-peer-urls", peer],
      ["--initial-cluster", `default=${peer}`],
    ].flat(),
    { stdio: ["ignore", "ignore", "pipe"] },
  );
  children.push(child);
  const log: string[] = [];
  child.stderr.on("data", (chunk: Buffer) => log.push(chunk.toString()));
  const ended = new Promise<void>((resolve) => child.once("exit", () => resolve()));
  try {
    for (let attempt = 0; ; attempt++) {
      try {
        await etcdctl(client, "endpoint", "health");
        break;
      } catch (error) {
        if (attempt === 20 || child.exitCode !== null) throw new Error(log.join(""), { cause: error });
        await new Promise((resolve) => setTimeout(resolve, 250));
      }
    }
    await use();
  } finally {
    child.kill("SIGTERM");
    await ended;
  }
}
