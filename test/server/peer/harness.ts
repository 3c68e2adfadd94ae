import { subscribe, unsubscribe } from "node:diagnostics_channel";
import * as http from "node:http";
import { buffer } from "node:stream/consumers";
import type { Message, NodeId } from "../../../raft/types.ts";
import type { Env } from "../../../src/platform/env.ts";
import type { Logger } from "../../../src/platform/logging/log.ts";
import { createNodeEnv } from "../../../src/platform/node-env.ts";
import type { TlsFiles } from "../../../src/platform/tls/tls-files.ts";
import type { PeerLimits } from "../../../src/server/peer/limits.ts";
import type {
  PeerCallbacks,
  PeerHttpHandler,
  PeerIdentity,
  PeerTransport,
} from "../../../src/server/peer/transport.ts";
import { SnapshotRefusedError } from "../../../src/server/peer/transport.ts";
import { freePort } from "../../support/ports.ts";
import { until } from "../../support/until.ts";
import { openWithListener } from "./own-listener.ts";

export const CLUSTER = 0xcdf818194e3a8c32n;
export const VERSION = "3.6.14";

export interface LogLine {
  readonly level: string;
  readonly fields: Readonly<Record<string, unknown>>;
  readonly msg: string;
}

function captureLog(): { readonly logger: Logger; readonly lines: LogLine[] } {
  const lines: LogLine[] = [];
  const at = (level: string) => (fields: object, msg: string) => {
    lines.push({ level, fields: { ...fields }, msg });
  };
  return { logger: { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") }, lines };
}

/** The real clock, and the set of pending timers. */
function countingEnv(): { readonly env: Env; readonly pending: Set<object> } {
  const node = createNodeEnv();
  const pending = new Set<object>();
  const setTimer: Env["setTimer"] = (callback, delayMs) => {
    const key = {};
    pending.add(key);
    const timer = node.setTimer(() => {
      pending.delete(key);
      callback();
    }, delayMs);
    return {
      cancel: () => {
        pending.delete(key);
        timer.cancel();
      },
    };
  };
  return { env: { ...node, setTimer }, pending };
}

export interface Member {
  readonly id: NodeId;
  readonly url: string;
  readonly port: number;
  readonly transport: PeerTransport;
  readonly received: Message[];
  readonly unreachable: NodeId[];
  readonly gone: NodeId[];
  readonly removedIds: Set<NodeId>;
  readonly removals: number[];
  readonly lines: LogLine[];
  readonly timers: Set<object>;
  logged(msg: string): boolean;
}

export interface MemberOptions {
  readonly port?: number;
  readonly limits?: Partial<PeerLimits>;
  readonly identity?: Partial<PeerIdentity>;
  readonly handle?: PeerHttpHandler;
  readonly onMessage?: (message: Message) => void;
  readonly onSnapshot?: PeerCallbacks["onSnapshot"];
  readonly ownAddress?: string;
  readonly placeholderText?: string;
  /** The member then listens at an https:// URL. */
  readonly tls?: (logger: Logger) => TlsFiles;
}

const open: Member[] = [];

export async function openMember(id: NodeId, options: MemberOptions = {}): Promise<Member> {
  const { logger, lines } = captureLog();
  const { env, pending: timers } = countingEnv();
  const received: Message[] = [];
  const unreachable: NodeId[] = [];
  const gone: NodeId[] = [];
  const removedIds = new Set<NodeId>();
  const removals: number[] = [];
  const port = options.port ?? (await freePort());
  const tls = options.tls?.(logger);
  const url = `${tls === undefined ? "http" : "https"}://127.0.0.1:${port}`;
  const transport = await openWithListener({
    env,
    logger,
    identity: { memberId: id, clusterId: CLUSTER, serverVersion: VERSION, peerUrls: [url], ...options.identity },
    listenUrls: [url],
    ...(tls && { tls }),
    ownAddress: options.ownAddress,
    limits: { dialIntervalMs: 20, ...options.limits },
    callbacks: {
      onMessage: options.onMessage ?? ((message) => void received.push(message)),
      onUnreachable: (peer) => void unreachable.push(peer),
      onGone: (peer) => void gone.push(peer),
      onSnapshot: options.onSnapshot ?? (async () => Promise.reject(new SnapshotRefusedError(503, "not in this test"))),
      onRemoved: () => void removals.push(env.now()),
      isRemoved: (peer) => removedIds.has(peer),
      handle: options.handle ?? (async () => undefined),
      placeholderText: options.placeholderText,
    },
  });
  const logged = (msg: string): boolean => lines.some((line) => line.msg === msg);
  const member = { id, url, port, transport, received, unreachable, gone, removedIds, removals, lines, timers, logged };
  open.push(member);
  return member;
}

/** Closes all members. Tests call it in `afterEach`, so that a failed test leaves nothing open. */
export async function closeMembers(): Promise<void> {
  await Promise.all(open.splice(0).map((member) => member.transport.close()));
}

/** Members 1 and 2, with all streams established. */
export async function pair(one: MemberOptions = {}, two: MemberOptions = {}): Promise<[Member, Member]> {
  const members: [Member, Member] = [await openMember(1n, one), await openMember(2n, two)];
  introduce(...members);
  await connected(...members);
  return members;
}

/** Member 1, which knows member 2 at this URL. Without a URL, member 2 is down. */
export async function dialling(url?: string, options: MemberOptions = {}): Promise<Member> {
  const member = await openMember(1n, options);
  member.transport.setPeers([{ id: 2n, urls: [url ?? (await deadUrl())] }]);
  return member;
}

/** A URL at which nothing listens. */
export async function deadUrl(): Promise<string> {
  return `http://127.0.0.1:${await freePort()}`;
}

export function introduce(...members: readonly Member[]): void {
  const peers = members.map(({ id, url }) => ({ id, urls: [url] }));
  for (const member of members) member.transport.setPeers(peers);
}

/** Resolves when all streams in both directions are established. */
export async function connected(...members: readonly Member[]): Promise<void> {
  const wanted = (members.length - 1) * 4;
  const established = (member: Member): number =>
    member.lines.filter(({ msg }) => msg === "established TCP streaming connection with remote peer").length;
  await until("all streams are established", () => members.every((member) => established(member) >= wanted));
}

/** Resolves when a peer has dialled both streams of this member twice more. It has then handled a refusal of each. */
export async function redialled({ port }: Member): Promise<void> {
  const paths: string[] = [];
  const record = (event: unknown): void => {
    const { request } = event as { request: http.IncomingMessage };
    if (request.socket.localPort === port) paths.push(request.url ?? "");
  };
  const dials = (type: string): number => paths.filter((path) => path.startsWith(`/raft/stream/${type}/`)).length;
  subscribe("http.server.request.start", record);
  try {
    await until("both streams are dialled again", () => dials("message") >= 2 && dials("msgapp") >= 2);
  } finally {
    unsubscribe("http.server.request.start", record);
  }
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

export interface Answer {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly text: string;
}

export async function call(
  port: number,
  method: string,
  path: string,
  headers: Readonly<Record<string, string>> = {},
  body?: Uint8Array,
): Promise<Answer> {
  const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
    http
      .request({ host: "127.0.0.1", port, method, path, headers, agent: false }, resolve)
      .on("error", reject)
      .end(body);
  });
  return { status: response.statusCode ?? 0, headers: response.headers, text: (await buffer(response)).toString() };
}

export function senderHeaders(from: NodeId, to: NodeId, cluster = CLUSTER): Record<string, string> {
  return {
    "X-Server-From": from.toString(16),
    "X-Server-Version": VERSION,
    "X-Min-Cluster-Version": "3.0.0",
    "X-Etcd-Cluster-ID": cluster.toString(16),
    "X-Raft-To": to.toString(16),
  };
}

export function append(from: NodeId, to: NodeId, index: number, count: number, dataBytes = 100): Message {
  const entries = Array.from({ length: count }, (_, i) => ({
    type: 0 as const,
    term: 5,
    index: index + 1 + i,
    data: Buffer.alloc(dataBytes, index + 1 + i),
  }));
  return { type: "MsgApp", from, to, term: 5, index, logTerm: index === 0 ? 0 : 5, entries, commit: index };
}

export function heartbeat(from: NodeId, to: NodeId, commit: number): Message {
  return { type: "MsgHeartbeat", from, to, term: 5, commit, context: Buffer.alloc(0) };
}
