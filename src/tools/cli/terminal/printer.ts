/** Prints responses in the formats of etcdctl. */
import { type Codec, decode, encode } from "../../../../proto/codec.ts";
import { ResponseHeader } from "../../../../proto/generated/etcdserverpb.ts";
import { jsonMethods } from "../../../../proto/generated/json-fields.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { CommandFailure, Exit } from "../failure.ts";
import { quoted } from "./go-text.ts";
import { type JsonValue, messageValue, writeJson } from "./json.ts";
import { type Table, tableText } from "./table.ts";

const FORMATS = ["simple", "json", "fields", "table", "protobuf"] as const;

/** Without the line break. Keys and values are bytes. */
export type Line = string | Uint8Array;

/** A response in each format. etcdctl does not have all formats for all responses. */
export interface Views {
  readonly simple: () => Iterable<Line>;
  readonly fields?: () => Iterable<Line>;
  readonly table?: () => Table;
  readonly json?: () => JsonValue;
  readonly protobuf?: () => Uint8Array;
}

export class Printer {
  readonly format: (typeof FORMATS)[number];
  /** Keys and values are printed in hexadecimal digits, and the ids of members in JSON. */
  readonly isHex: boolean;
  readonly #write: (text: string | Uint8Array) => void;

  constructor(formatName: string, isHex: boolean, write: (text: string | Uint8Array) => void) {
    const format = FORMATS.find((each) => each === formatName);
    if (format === undefined) {
      throw new CommandFailure(Exit.badFeature, "unsupported output format", `Use one of ${FORMATS.join(", ")}`);
    }
    this.format = format;
    this.isHex = isHex;
    this.#write = write;
  }

  /** Throws CommandFailure if the response does not have the format. */
  show({ simple, fields, table, json, protobuf }: Views): void {
    const { format } = this;
    if (format === "simple") this.lines(simple());
    else if (format === "fields" && fields !== undefined) this.lines(fields());
    else if (format === "table" && table !== undefined) this.#write(tableText(table()));
    else if (format === "json" && json !== undefined) this.#json(json());
    else if (format === "protobuf" && protobuf !== undefined) this.#write(protobuf());
    else throw new CommandFailure(Exit.badFeature, `${format} not supported as output format`);
  }

  /** Prints the response of a method. JSON and protobuf have the message itself. */
  response<Response extends object>(
    { path, response }: { readonly path: string; readonly response: Codec<Response> },
    message: Response,
    views: Views,
  ): void {
    const [, name = ""] = jsonMethods[path] ?? [];
    this.show({ json: () => messageValue(name, message), protobuf: () => encode(response, message), ...views });
  }

  lines(lines: Iterable<Line>): void {
    let chunk: Uint8Array[] = [];
    let bytes = 0;
    for (const line of lines) {
      chunk.push(typeof line === "string" ? Buffer.from(line) : line, LINE_BREAK);
      bytes += line.length + 1;
      if (bytes < CHUNK_BYTES) continue;
      this.#write(Buffer.concat(chunk));
      chunk = [];
      bytes = 0;
    }
    if (bytes > 0) this.#write(Buffer.concat(chunk));
  }

  #json(value: JsonValue): void {
    let chunk = "";
    writeJson(value, (part) => {
      chunk += part;
      if (chunk.length < CHUNK_BYTES) return;
      // A joined string would keep all its parts on the heap while it waits for a pipe.
      this.#write(Buffer.from(chunk));
      chunk = "";
    });
    this.#write(`${chunk}\n`);
  }

  /** As in etcdctl 3.5, --hex changes no fields. */
  headerFields(header: ResponseHeader | undefined): string[] {
    const { clusterId, memberId, revision, raftTerm } = header ?? ResponseHeader.create();
    return [
      `"ClusterID" : ${clusterId}`,
      `"MemberID" : ${memberId}`,
      `"Revision" : ${revision}`,
      `"RaftTerm" : ${raftTerm}`,
    ];
  }

  /** Returns the fields of a key. `row` is an encoded KeyValue. */
  keyFields(row: Uint8Array, prefix = ""): string[] {
    const { key, createRevision, modRevision, version, value, lease } = decode(KeyValue, row);
    return [
      `"${prefix}Key" : ${quoted(Buffer.from(key, "latin1"))}`,
      `"${prefix}CreateRevision" : ${createRevision}`,
      `"${prefix}ModRevision" : ${modRevision}`,
      `"${prefix}Version" : ${version}`,
      `"${prefix}Value" : ${quoted(value)}`,
      `"${prefix}Lease" : ${lease}`,
    ];
  }

  /** Returns a key and its value. `row` is an encoded KeyValue. */
  keyLines(row: Uint8Array, isValueOnly = false): Line[] {
    const { key, value } = decode(KeyValue, row);
    const lines = isValueOnly ? [value] : [Buffer.from(key, "latin1"), value];
    return this.isHex ? lines.map(escapedBytes) : lines;
  }
}

/** A long output is written in chunks, so that its objects are short-lived and its reader can work meanwhile. */
const CHUNK_BYTES = 32 << 10;
const LINE_BREAK = Buffer.from("\n");

const escapedBytes = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex").replace(/../g, "\\x$&");

/** The id of a lease as etcdctl writes and reads it. */
export const leaseText = (id: bigint): string => BigInt.asUintN(64, id).toString(16).padStart(16, "0");
