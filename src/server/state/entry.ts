import { DecodeError, decode, Reader, Slabs, sizeDelimited, writeUint } from "../../../proto/codec.ts";
import {
  InternalRaftRequest,
  Request,
  sizeInternalRaftRequest,
  sizeRequestHeader,
  writeInternalRaftRequest,
  writeRequestHeader,
} from "../../../proto/generated/etcdserverpb.ts";
import { ConfChange } from "../../../proto/generated/raftpb.ts";
import { ENTRY_NORMAL, type Entry } from "../../../raft/types.ts";
import { parseObject, StoredJsonError, stringOf, stringsOf } from "../../../storage/stored-json.ts";
import { ANONYMOUS } from "../../api/caller.ts";
import type { Command } from "./command.ts";
import { commandIn, type KnownCommand } from "./commands/lookup.ts";
import { decodeLazily } from "./lazy-txn.ts";

export type EntryCommand =
  | { readonly kind: "empty" }
  | {
      readonly kind: "command";
      readonly requestId: bigint;
      readonly request: InternalRaftRequest;
      /** Says which field of the request to apply, and how. */
      readonly command: KnownCommand;
    }
  /** A request on the keys of the v2 API, which are no part of the state. `isWrite` means that it can create one in etcd. */
  | { readonly kind: "v2"; readonly request: Request; readonly isWrite: boolean }
  /** `what` names the command in messages to the operator. */
  | { readonly kind: "unknown"; readonly what: string };

/** Tags of InternalRaftRequest.range (3) and lease_checkpoint (11). All fields between them are known commands. */
const FIRST_KEY_VALUE_TAG = 0x1a;
const LAST_KEY_VALUE_TAG = 0x5a;
/** The commands on keys come before lease_grant (8). */
const LEASE_GRANT_TAG = 0x42;
/** A smaller entry takes at most a few megabytes as objects. */
const LAZY_FROM_BYTES = 64 << 10;

/**
 * Reads the data of a normal entry: an InternalRaftRequest, or a request in the format of the v2 API, which members of
 * etcd 3.5 still write. docs/compatibility.md lists what a member does with each kind of entry.
 *
 * Ignores unknown fields beside a known command, as etcd does, because clients of an etcd member can put such fields into
 * the log. Members use new fields only when the cluster version permits them, and a member stops before a cluster version
 * that is newer than its own (cluster.ts).
 */
export function decodeCommand(data: Uint8Array): EntryCommand {
  if (data.length === 0) return { kind: "empty" };
  const request = tryDecodeRequest(data);
  if (request === undefined) {
    const v2 = tryDecode(Request, data);
    return v2 === undefined ? { kind: "unknown", what: "data in an unknown format" } : readV2(v2);
  }
  if (request.v2 !== undefined) return readV2(request.v2);
  return commandOf(request.ID || (request.header?.ID ?? 0n), request) ?? { kind: "unknown", what: nameOf(data) };
}

function commandOf(requestId: bigint, request: InternalRaftRequest): EntryCommand | undefined {
  const command = commandIn(request);
  return command && { kind: "command", requestId, request, command };
}

/** Whether this version applies the entry with the effect that its proposer expects. Does not decode the most frequent commands. */
export function isKnownCommand({ type, data }: Pick<Entry, "type" | "data">): boolean {
  if (type !== ENTRY_NORMAL || startsWithKeyValue(data)) return true;
  const command = decodeCommand(data);
  return command.kind === "v2" ? !command.isWrite : command.kind !== "unknown";
}

/** Returns the command in an entry. It has no fields if the entry has none that this version knows. */
export function requestOf({ type, data }: Pick<Entry, "type" | "data">): Partial<InternalRaftRequest> {
  const decoded = type === ENTRY_NORMAL ? decodeCommand(data) : undefined;
  return decoded?.kind === "command" ? decoded.request : {};
}

/** Whether the entry changes only keys and leases. Decodes nothing. */
export function isKeyValueEntry({ type, data }: Pick<Entry, "data"> & { readonly type: number }): boolean {
  return type === ENTRY_NORMAL && startsWithKeyValue(data);
}

/** Returns the request of an entry. Undefined if it is a command on keys, which are most entries, or has another format. */
export function requestUnlessOnKeys({ type, data }: Pick<Entry, "type" | "data">): InternalRaftRequest | undefined {
  const isOnKeys = startsWithKeyValue(data) && (data[0] as number) < LEASE_GRANT_TAG;
  return type !== ENTRY_NORMAL || isOnKeys ? undefined : tryDecodeRequest(data);
}

function startsWithKeyValue(data: Uint8Array): boolean {
  const tag = data[0] ?? 0;
  return tag >= FIRST_KEY_VALUE_TAG && tag <= LAST_KEY_VALUE_TAG && (tag & 7) === 2;
}

/** Names a command by the number of its field, because this version has no name for it. */
function nameOf(data: Uint8Array): string {
  const reader = new Reader(data);
  while (reader.position < reader.end) {
    const tag = reader.tag(reader.end);
    const field = tag >>> 3;
    if (field !== HEADER_FIELD && field !== ID_FIELD) return `a command of a newer version (field ${field})`;
    reader.skip(tag);
  }
  return "a request without a command";
}

const ID_FIELD = 1;
const HEADER_FIELD = 100;

/** The tag of InternalRaftRequest.header (100). */
const HEADER_TAG = Buffer.of(0xa2, 0x06);
/** Entries have slabs of their own, because they all stay in memory for about the same time. */
const entrySlabs = new Slabs();

/**
 * Encodes a command, its request id and its user as an InternalRaftRequest, without creating that object. Returns undefined if
 * the entry would be longer than `maxBytes`.
 */
export function encodeCommand(
  command: Command,
  requestId: bigint,
  maxBytes: number,
  caller = ANONYMOUS,
  usesSlab = true,
): Buffer | undefined {
  const size = sizeInternalRaftRequest(command);
  const header = { ID: requestId, username: caller.user, authRevision: caller.revision };
  const headerBytes = sizeRequestHeader(header);
  const total = size + HEADER_TAG.length + sizeDelimited(headerBytes);
  if (total > maxBytes) return undefined;
  const out = usesSlab ? entrySlabs.allocate(total) : Buffer.allocUnsafeSlow(total);
  let at = writeInternalRaftRequest(command, out, 0);
  out[at++] = HEADER_TAG[0] as number;
  out[at++] = HEADER_TAG[1] as number;
  at = writeUint(headerBytes, out, at);
  writeRequestHeader(header, out, at);
  return out;
}

export function decodeConfChange(data: Uint8Array): ConfChange | undefined {
  return data.length === 0 ? undefined : tryDecode(ConfChange, data);
}

const ATTRIBUTES_PATH = /^\/0\/members\/([0-9a-fA-F]{1,16})\/attributes$/;
const VERSION_PATH = "/0/version";
/** The keys of the v2 API are below /1, and its users and roles below /2. */
const CLIENT_PATH = /^\/[12](\/|$)/;

/** Converts a v2 request on the cluster to the command that members of etcd 3.6 write instead. */
function readV2(v2: Request): EntryCommand {
  const { ID: requestId, method, path, val: value } = v2;
  const isWrite = method === "PUT" || method === "POST";
  const changesKey = (isWrite || method === "DELETE") && CLIENT_PATH.test(path);
  // QGET is a read, which each health probe causes with --enable-v2. SYNC lets keys expire.
  if (changesKey || method === "QGET" || method === "SYNC") return { kind: "v2", request: v2, isWrite };
  const request = method === "PUT" ? requestOfV2(path, value) : undefined;
  const command = request && commandOf(requestId, request);
  return command ?? { kind: "unknown", what: `the v2 request ${method} ${path}` };
}

function requestOfV2(path: string, value: string): InternalRaftRequest | undefined {
  if (path === VERSION_PATH) return { clusterVersionSet: { ver: value } };
  const member = ATTRIBUTES_PATH.exec(path)?.[1];
  if (member === undefined) return undefined;
  try {
    const fields = parseObject(value);
    const name = stringOf(fields["name"], "name");
    const clientUrls = stringsOf(fields["clientURLs"], "clientURLs");
    return { clusterMemberAttrSet: { memberID: BigInt(`0x${member}`), memberAttributes: { name, clientUrls } } };
  } catch (error) {
    if (error instanceof StoredJsonError) return undefined;
    throw error;
  }
}

function tryDecodeRequest(data: Uint8Array): InternalRaftRequest | undefined {
  try {
    return data.length < LAZY_FROM_BYTES ? decode(InternalRaftRequest, data) : decodeLazily(data);
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}

function tryDecode<T>(codec: Parameters<typeof decode<T>>[0], data: Uint8Array): T | undefined {
  try {
    return decode(codec, data);
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}
