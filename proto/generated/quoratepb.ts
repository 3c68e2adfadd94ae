// Made by scripts/generate/generate-wire.ts from proto/*.proto. Do not edit.
import type { Codec, Reader } from "../codec.ts";
import {
  sizeDelimited,
  sizeLatin1,
  sizeString,
  sizeInt,
  writeLatin1,
  writeString,
  writeUint,
  writeInt,
} from "../codec.ts";
import * as etcdserverpb from "./etcdserverpb.ts";

export interface UsageRequest {}
export function sizeUsageRequest(_m: UsageRequest): number {
  return 0;
}
export function writeUsageRequest(_m: UsageRequest, _out: Buffer, at: number): number {
  return at;
}
export function readUsageRequest(reader: Reader, end: number): UsageRequest {
  while (reader.position < end) {
    const tag = reader.tag(end);
    reader.skip(tag);
  }
  return {};
}
export const UsageRequest: Codec<UsageRequest> = {
  create: (init = {}) => ({ ...init }),
  size: sizeUsageRequest,
  write: writeUsageRequest,
  read: readUsageRequest,
};

export interface UsageResponse {
  readonly header: etcdserverpb.ResponseHeader | undefined;
  readonly periodMs: number;
  readonly clients: readonly UsageRow[];
  readonly prefixes: readonly UsageRow[];
}
export function sizeUsageResponse(m: UsageResponse): number {
  let size = 0;
  if (m.header !== undefined) size += 1 + sizeDelimited(etcdserverpb.sizeResponseHeader(m.header));
  if (m.periodMs !== 0) size += 1 + sizeInt(m.periodMs);
  for (const v of m.clients) size += 1 + sizeDelimited(sizeUsageRow(v));
  for (const v of m.prefixes) size += 1 + sizeDelimited(sizeUsageRow(v));
  return size;
}
export function writeUsageResponse(m: UsageResponse, out: Buffer, start: number): number {
  let at = start;
  if (m.header !== undefined) {
    out[at++] = 10;
    at = writeUint(etcdserverpb.sizeResponseHeader(m.header), out, at);
    at = etcdserverpb.writeResponseHeader(m.header, out, at);
  }
  if (m.periodMs !== 0) {
    out[at++] = 16;
    at = writeInt(m.periodMs, out, at);
  }
  for (const v of m.clients) {
    out[at++] = 26;
    at = writeUint(sizeUsageRow(v), out, at);
    at = writeUsageRow(v, out, at);
  }
  for (const v of m.prefixes) {
    out[at++] = 34;
    at = writeUint(sizeUsageRow(v), out, at);
    at = writeUsageRow(v, out, at);
  }
  return at;
}
export function readUsageResponse(reader: Reader, end: number): UsageResponse {
  let header: etcdserverpb.ResponseHeader | undefined = undefined;
  let periodMs: number = 0;
  const clients: UsageRow[] = [];
  const prefixes: UsageRow[] = [];
  while (reader.position < end) {
    const tag = reader.tag(end);
    switch (tag >>> 3) {
      case 1:
        reader.expect(tag, 2);
        header = reader.message(etcdserverpb.readResponseHeader);
        break;
      case 2:
        reader.expect(tag, 0);
        periodMs = reader.int64();
        break;
      case 3:
        reader.expect(tag, 2);
        clients.push(reader.message(readUsageRow));
        break;
      case 4:
        reader.expect(tag, 2);
        prefixes.push(reader.message(readUsageRow));
        break;
      default:
        reader.skip(tag);
    }
  }
  return { header, periodMs, clients, prefixes };
}
export const UsageResponse: Codec<UsageResponse> = {
  create: (init = {}) => ({ header: undefined, periodMs: 0, clients: [], prefixes: [], ...init }),
  size: sizeUsageResponse,
  write: writeUsageResponse,
  read: readUsageResponse,
};

export interface UsageRow {
  readonly path: string;
  readonly requests: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  readonly timeMs: number;
  readonly delayMs: number;
  readonly watches: number;
  readonly leases: number;
  readonly method: string;
  readonly prefix: string;
}
export function sizeUsageRow(m: UsageRow): number {
  let size = 0;
  if (m.path !== "") size += 1 + sizeLatin1(m.path);
  if (m.requests !== 0) size += 1 + sizeInt(m.requests);
  if (m.receivedBytes !== 0) size += 1 + sizeInt(m.receivedBytes);
  if (m.sentBytes !== 0) size += 1 + sizeInt(m.sentBytes);
  if (m.timeMs !== 0) size += 1 + sizeInt(m.timeMs);
  if (m.delayMs !== 0) size += 1 + sizeInt(m.delayMs);
  if (m.watches !== 0) size += 1 + sizeInt(m.watches);
  if (m.leases !== 0) size += 1 + sizeInt(m.leases);
  if (m.method !== "") size += 1 + sizeString(m.method);
  if (m.prefix !== "") size += 1 + sizeLatin1(m.prefix);
  return size;
}
export function writeUsageRow(m: UsageRow, out: Buffer, start: number): number {
  let at = start;
  if (m.path !== "") {
    out[at++] = 10;
    at = writeLatin1(m.path, out, at);
  }
  if (m.requests !== 0) {
    out[at++] = 16;
    at = writeInt(m.requests, out, at);
  }
  if (m.receivedBytes !== 0) {
    out[at++] = 24;
    at = writeInt(m.receivedBytes, out, at);
  }
  if (m.sentBytes !== 0) {
    out[at++] = 32;
    at = writeInt(m.sentBytes, out, at);
  }
  if (m.timeMs !== 0) {
    out[at++] = 40;
    at = writeInt(m.timeMs, out, at);
  }
  if (m.delayMs !== 0) {
    out[at++] = 48;
    at = writeInt(m.delayMs, out, at);
  }
  if (m.watches !== 0) {
    out[at++] = 56;
    at = writeInt(m.watches, out, at);
  }
  if (m.leases !== 0) {
    out[at++] = 64;
    at = writeInt(m.leases, out, at);
  }
  if (m.method !== "") {
    out[at++] = 74;
    at = writeString(m.method, out, at);
  }
  if (m.prefix !== "") {
    out[at++] = 82;
    at = writeLatin1(m.prefix, out, at);
  }
  return at;
}
export function readUsageRow(reader: Reader, end: number): UsageRow {
  let path: string = "";
  let requests: number = 0;
  let receivedBytes: number = 0;
  let sentBytes: number = 0;
  let timeMs: number = 0;
  let delayMs: number = 0;
  let watches: number = 0;
  let leases: number = 0;
  let method: string = "";
  let prefix: string = "";
  while (reader.position < end) {
    const tag = reader.tag(end);
    switch (tag >>> 3) {
      case 1:
        reader.expect(tag, 2);
        path = reader.latin1();
        break;
      case 2:
        reader.expect(tag, 0);
        requests = reader.int64();
        break;
      case 3:
        reader.expect(tag, 0);
        receivedBytes = reader.int64();
        break;
      case 4:
        reader.expect(tag, 0);
        sentBytes = reader.int64();
        break;
      case 5:
        reader.expect(tag, 0);
        timeMs = reader.int64();
        break;
      case 6:
        reader.expect(tag, 0);
        delayMs = reader.int64();
        break;
      case 7:
        reader.expect(tag, 0);
        watches = reader.int64();
        break;
      case 8:
        reader.expect(tag, 0);
        leases = reader.int64();
        break;
      case 9:
        reader.expect(tag, 2);
        method = reader.string();
        break;
      case 10:
        reader.expect(tag, 2);
        prefix = reader.latin1();
        break;
      default:
        reader.skip(tag);
    }
  }
  return { path, requests, receivedBytes, sentBytes, timeMs, delayMs, watches, leases, method, prefix };
}
export const UsageRow: Codec<UsageRow> = {
  create: (init = {}) => ({
    path: "",
    requests: 0,
    receivedBytes: 0,
    sentBytes: 0,
    timeMs: 0,
    delayMs: 0,
    watches: 0,
    leases: 0,
    method: "",
    prefix: "",
    ...init,
  }),
  size: sizeUsageRow,
  write: writeUsageRow,
  read: readUsageRow,
};
