import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdtemp, readdir, readFile, readlink, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { createNodeEnv } from "../../../src/platform/node-env.ts";
import type { MemberData } from "../../../src/server/datadir/start/member-data.ts";
import type { Member, MemberDeps } from "../../../src/server/member/member.ts";
import { nodeDisk } from "../../../storage/disk/node-disk.ts";
import { openLevelBackend } from "../../../storage/store/level-backend.ts";
import { freePorts } from "../../support/ports.ts";
import { silent } from "../../support/silent-logger.ts";
import { openWithListener } from "../peer/own-listener.ts";
import { configOf, startAlone } from "./lone-member.ts";

let directory: string;
let port: number;
let faults: unknown[];

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "quorate-start-"));
  [port = 0] = await freePorts(1);
  faults = [];
});
afterEach(() => rm(directory, { recursive: true, force: true }));

/** A member on the real disk, with a real peer port. */
function start(change?: (data: MemberData) => MemberData): Promise<Member> {
  const env = createNodeEnv();
  const url = `http://127.0.0.1:${port}`;
  const config = configOf(
    `--data-dir=${directory}`,
    `--listen-peer-urls=${url}`,
    `--initial-advertise-peer-urls=${url}`,
  );
  const createTransport: MemberDeps["createTransport"] = (identity, callbacks) =>
    openWithListener({ env, logger: silent, identity, listenUrls: config.listenPeerUrls, callbacks });
  const host = { env, disk: nodeDisk, openBackend: (path: string) => openLevelBackend(path), createTransport };
  return startAlone(config, host, faults, change);
}

/** Starts a member, which must succeed, and stops it. */
async function startAndStop(): Promise<void> {
  const member = await start();
  await member.ready;
  await member.stop();
  expect(faults).toEqual([]);
}

/** The member's open files in this process, and its lock files. */
async function held(): Promise<string[]> {
  const files = await readdir(directory, { recursive: true });
  const locks = files.filter((name) => /(^|\/)lock\./.test(name));
  if (!existsSync("/proc/self/fd")) return locks;
  const links = await Promise.all(
    (await readdir("/proc/self/fd")).map((fd) => readlink(`/proc/self/fd/${fd}`).catch(() => "closed meanwhile")),
  );
  return [...locks, ...links.filter((path) => path.startsWith(directory))];
}

test("a start with an occupied peer port releases the store, the log and the locks", async () => {
  const other = createServer().listen(port, "127.0.0.1");
  await once(other, "listening");
  await expect(start()).rejects.toMatchObject({ code: "EADDRINUSE" });
  expect(await held()).toEqual([]);
  await new Promise((resolve) => other.close(resolve));
  await startAndStop();
  expect(await held()).toEqual([]);
});

test.each([
  ["before the transport opens", "restored", "at startMember"],
  ["while the parts are created", "machine", "at createParts"],
  ["while the replica starts", "joined", "setPeers"],
  ["while a part starts", "forcedBehind", "ClusterKeeper.start"],
])("a start that throws %s releases the port, the store, the log and the locks", async (_, field, place) => {
  const get = (): never => {
    throw new Error("a bug");
  };
  const failed = start((data) => ({ ...data, [field]: new Proxy({}, { get }) }));
  await expect(failed).rejects.toMatchObject({ message: "a bug", stack: expect.stringContaining(place) });
  expect(await held()).toEqual([]);
  await startAndStop();
});

test.each([
  ["log", "wal", /\.wal$/],
  ["state store", "state/table", /^MANIFEST-/],
])("a start with a damaged %s releases everything; the next one works after a repair", async (_, folder, name) => {
  await startAndStop();
  const where = join(directory, "member", folder);
  const file = join(where, (await readdir(where)).find((found) => name.test(found)) ?? "missing");
  const sound = await readFile(file);
  const damaged = Buffer.from(sound);
  damaged[20] = (damaged[20] ?? 0) ^ 0xff;
  await writeFile(file, damaged);
  await expect(start()).rejects.toThrow(basename(file));
  expect(await held()).toEqual([]);
  await writeFile(file, sound);
  await startAndStop();
});
