/**
 * Tests against a real etcd (ETCD_BIN, or `etcd` on the PATH). It must refuse the same requests with the same texts,
 * and replicate its log to a learner.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Entry, Message } from "../../../raft/types.ts";
import type { SnapshotMessage } from "../../../src/server/peer/transport.ts";
import { SnapshotRefusedError } from "../../../src/server/peer/transport.ts";
import { etcdBinary } from "../../support/etcdctl.ts";
import { freePort } from "../../support/ports.ts";
import { until } from "../../support/until.ts";
import { call, closeMembers, type Member, type MemberOptions, openMember, sleep } from "./harness.ts";
import { unknownSenderRefusals } from "./refusals.ts";

function catchUpFlag(path: string): string {
  const version = execFileSync(path, ["--version"], { encoding: "utf8" });
  return `${version.startsWith("etcd Version: 3.5.") ? "experimental-" : ""}snapshot-catchup-entries`;
}

/** The responses of a follower that the leader needs to send its log. */
function follow({ transport }: Member, log: Entry[], message: Message): void {
  const reply = { from: message.to, to: message.from, term: message.term };
  if (message.type === "MsgHeartbeat")
    transport.send([{ ...reply, type: "MsgHeartbeatResp", context: message.context }]);
  if (message.type !== "MsgApp") return;
  const { index } = message;
  if (index > 0 && log[index - 1]?.term !== message.logTerm) {
    const rejectHint = Math.min(log.length, index - 1);
    const logTerm = log[rejectHint - 1]?.term ?? 0;
    transport.send([{ ...reply, type: "MsgAppResp", index, reject: true, rejectHint, logTerm }]);
    return;
  }
  log.splice(index, log.length, ...message.entries);
  transport.send([{ ...reply, type: "MsgAppResp", index: log.length, reject: false, rejectHint: 0, logTerm: 0 }]);
}

describe("a real etcd", () => {
  let etcd: ChildProcess;
  let folder: string;
  let clientPort: number;
  let peerPort: number;
  let leader: bigint;
  let cluster: bigint;
  let version: string;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "quorate-peer-"));
    clientPort = await freePort();
    peerPort = await freePort();
    const peerUrl = `http://127.0.0.1:${peerPort}`;
    const clientUrl = `http://127.0.0.1:${clientPort}`;
    const flags = {
      name: "real",
      "data-dir": folder,
      "listen-peer-urls": peerUrl,
      "initial-advertise-peer-urls": peerUrl,
      "listen-client-urls": clientUrl,
      "advertise-client-urls": clientUrl,
      "initial-cluster": `real=${peerUrl}`,
      "log-level": "error",
      // Low enough for a test to cause a snapshot, and too high for the tests before it to cause one.
      "snapshot-count": "200",
      [catchUpFlag(etcdBinary)]: "10",
    };
    const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    etcd = spawn(etcdBinary, words, { stdio: "ignore" });
    const deadline = performance.now() + 20_000;
    while (!(await healthy())) {
      if (performance.now() > deadline) throw new Error("etcd does not start");
      await sleep(50);
    }
    const { header } = (await gateway("cluster/member/list", {})) as { header: Record<string, string> };
    leader = BigInt(header["member_id"] as string);
    cluster = BigInt(header["cluster_id"] as string);
    version = (JSON.parse((await call(peerPort, "GET", "/version")).text) as { etcdserver: string }).etcdserver;
  });

  afterAll(async () => {
    await closeMembers();
    const ended = new Promise((resolve) => etcd.once("exit", resolve));
    etcd.kill("SIGKILL");
    await ended;
    rmSync(folder, { recursive: true });
  });

  const healthy = (): Promise<boolean> =>
    call(clientPort, "GET", "/health").then(
      ({ status }) => status === 200,
      () => false,
    );

  async function gateway(path: string, body: object): Promise<unknown> {
    const { status, text } = await call(clientPort, "POST", `/v3/${path}`, {}, Buffer.from(JSON.stringify(body)));
    if (status !== 200) throw new Error(`${path}: ${status} ${text}`);
    return JSON.parse(text);
  }

  async function addLearner(options: MemberOptions): Promise<Member> {
    const port = await freePort();
    const added = await gateway("cluster/member/add", { peerURLs: [`http://127.0.0.1:${port}`], isLearner: true });
    const id = BigInt((added as { member: { ID: string } }).member.ID);
    const member = await openMember(id, { port, identity: { clusterId: cluster, serverVersion: version }, ...options });
    member.transport.setPeers([{ id: leader, urls: [`http://127.0.0.1:${peerPort}`] }]);
    return member;
  }

  it("refuses unknown senders with the same texts", async () => {
    for (const [name, method, path, headers, status, text] of unknownSenderRefusals(leader, cluster)) {
      const answer = await call(peerPort, method, path, headers);
      expect([name, path, answer.status, answer.text]).toEqual([name, path, status, text]);
    }
  });

  it("sends its log to a learner of Quorate over streams in both directions, and reports its removal", async () => {
    const log: Entry[] = [];
    const onMessage = (message: Message): void => follow(member, log, message);
    const member = await addLearner({ limits: { probeIntervalMs: 50 }, onMessage });
    await until("the log so far", () => log.length > 0);
    const before = log.length;
    const puts = 50;
    for (let i = 0; i < puts; i++) {
      const key = Buffer.from(`key-${i}`).toString("base64");
      await gateway("kv/put", { key, value: Buffer.alloc(5_000, i).toString("base64") });
    }
    await until("the puts' entries", () => log.length >= before + puts);
    expect(log.map(({ index }) => index)).toEqual(log.map((_, i) => i + 1));
    for (let i = 0; i < puts; i++) {
      const entry = log[before + i] as Entry;
      expect(Buffer.from(entry.data).includes(`key-${i}`)).toBe(true);
      expect(Buffer.from(entry.data).includes(Buffer.alloc(5_000, i))).toBe(true);
    }

    const established = member.lines
      .filter(({ msg }) => msg === "established TCP streaming connection with remote peer")
      .map(({ fields }) => fields["stream-reader-type"] ?? `to ${fields["stream-writer-type"]}`);
    expect(new Set(established)).toEqual(new Set(["message", "msgapp", "to message", "to msgapp"]));
    expect(member.transport.activeSince(leader)).toBeDefined();
    await until("a probe", () => member.transport.roundTripMs(leader) !== undefined);
    const members = await member.transport.request(leader, { method: "GET", path: "/members", timeoutMs: 60_000 });
    expect(members.headers["x-etcd-cluster-id"]).toBe(cluster.toString(16));
    expect(members.body.toString()).toContain(`"id":${member.id}`);

    await gateway("cluster/member/remove", { ID: String(member.id) });
    await until("the news of its removal", () => member.removals.length > 0);
  });

  it("sends a snapshot to a learner of Quorate that is too far behind the log", async () => {
    for (let i = 0; i < 220; i++) {
      await gateway("kv/put", { key: Buffer.from(`more-${i}`).toString("base64"), value: "eA==" });
    }
    const snapshots: { readonly message: SnapshotMessage; readonly file: Buffer }[] = [];
    let offered = 0;
    const log: Entry[] = [];
    const appends: Message[] = [];
    const member: Member = await addLearner({
      onMessage: (message) => {
        if (snapshots.length === 0 || message.type === "MsgHeartbeat") follow(member, log, message);
        else if (message.type === "MsgApp") appends.push(message);
      },
      onSnapshot: async (message, file) => {
        if (++offered === 1) throw new SnapshotRefusedError(503, "try again");
        snapshots.push({ message, file: await buffer(Readable.from(file)) });
      },
    });
    const { id } = member;
    await until("the snapshot", () => snapshots.length === 1);

    const { message, file } = snapshots[0] as (typeof snapshots)[number];
    const { index, term, confState } = message.snapshot.metadata;
    expect([message.from, message.to]).toEqual([leader, id]);
    expect(index).toBeGreaterThan(200);
    expect(term).toBeGreaterThan(0);
    expect(confState).toEqual({ voters: [leader], learners: [id] });
    const store = JSON.parse(Buffer.from(message.snapshot.data).toString()) as object;
    expect(store).toMatchObject({ Root: { Path: "/" } });
    // The file is a bbolt database: it has the magic number of the first meta page, and its size is a multiple of a
    // page.
    expect(file.readUInt32LE(16)).toBe(0xed0cdaed);
    expect([file.length > 0, file.length % 4096]).toEqual([true, 0]);
    expect(file.includes("more-219")).toBe(true);

    const reply = { from: id, to: leader, term: message.term };
    const ack: Message = { ...reply, type: "MsgAppResp", index, reject: false, rejectHint: 0, logTerm: 0 };
    member.transport.send([ack]);
    await gateway("kv/put", { key: "eA==", value: "eA==" });
    await until("the log goes on behind it", () => appends.length > 0);
    expect(appends[0]).toMatchObject({ index });

    // The leader also accepts a snapshot. It ignores the content and confirms it.
    const back = { ...message, from: id, to: leader };
    const sendBack = () =>
      member.transport.sendSnapshot(
        leader,
        { message: back, file: Readable.from([file]) },
        new AbortController().signal,
      );
    const segments = { message: back, file: Readable.from([Buffer.from("quorate segments 5\n")]), hasSegments: true };
    await expect(member.transport.sendSnapshot(leader, segments, new AbortController().signal)).rejects.toThrow("404");
    await sendBack();
    await gateway("cluster/member/remove", { ID: String(id) });
    await expect(sendBack()).rejects.toThrow("cannot process message from removed member");
  });
});
