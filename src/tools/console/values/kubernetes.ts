import { isUtf8 } from "node:buffer";
import { DecodeError, Reader } from "../../../../proto/codec.ts";
import { hexText, MAX_DEPTH, Outline, quotedText, timeText } from "./outline.ts";

const MAGIC = "k8s\0";
const ENCRYPTED = /^k8s:enc:([\w-]+):v\d+:([\w.-]*)/;

type Kind = "text" | "flag" | "time" | "entry" | Schema;
interface Schema {
  readonly [field: number]: string | readonly [name: string, kind: Kind];
}

/** A name alone stands for text or a number. */
const OWNER: Schema = {
  1: "kind",
  3: "name",
  4: "uid",
  5: "apiVersion",
  6: ["controller", "flag"],
  7: ["blockOwnerDeletion", "flag"],
};
const MANAGED_FIELDS: Schema = {
  1: "manager",
  2: "operation",
  3: "apiVersion",
  4: ["time", "time"],
  6: "fieldsType",
  7: ["fieldsV1", { 1: "raw" }],
  8: "subresource",
};
const OBJECT_META: Schema = {
  1: "name",
  2: "generateName",
  3: "namespace",
  4: "selfLink",
  5: "uid",
  6: "resourceVersion",
  7: "generation",
  8: ["creationTimestamp", "time"],
  9: ["deletionTimestamp", "time"],
  10: "deletionGracePeriodSeconds",
  11: ["labels", "entry"],
  12: ["annotations", "entry"],
  13: ["ownerReferences", OWNER],
  14: "finalizers",
  15: "clusterName",
  17: ["managedFields", MANAGED_FIELDS],
};
const ENVELOPE: Schema = {
  1: ["type", { 1: "apiVersion", 2: "kind" }],
  2: ["object", { 1: ["metadata", OBJECT_META] }],
  3: "contentEncoding",
  4: "contentType",
};

const headOf = (bytes: Buffer): string => bytes.toString("latin1", 0, 200);

export const isKubernetes = (bytes: Buffer): boolean =>
  headOf(bytes).startsWith(MAGIC) || ENCRYPTED.test(headOf(bytes));

/** Prints an object that Kubernetes has stored as protobuf. Fields without a known name have their number. */
export function kubernetesText(bytes: Buffer): string {
  const [, provider, key] = ENCRYPTED.exec(headOf(bytes)) ?? [];
  if (provider !== undefined) {
    throw new DecodeError(`it is encrypted (provider ${provider}, key ${key}), and only the API server can decrypt it`);
  }
  if (!isKubernetes(bytes)) throw new DecodeError('it does not begin with "k8s" and a zero byte');
  const fields = fieldsOf(bytes.subarray(MAGIC.length));
  if (fields === undefined) throw new DecodeError("its envelope is not protobuf");
  const out = new Outline();
  print(out, fields, ENVELOPE, 0);
  return out.text;
}

interface Field {
  readonly number: number;
  /** Text for a number of fixed width, whose type is unknown. */
  readonly value: bigint | Buffer | string;
}

/** More fields than these would not fit into an outline. */
const MAX_FIELDS = 200_000;

/** Returns undefined if the bytes are no message. */
function fieldsOf(bytes: Buffer): Field[] | undefined {
  const reader = new Reader(bytes);
  const fields: Field[] = [];
  try {
    while (reader.position < reader.end) {
      const tag = reader.tag(reader.end);
      const [number, wireType, start] = [tag >>> 3, tag & 7, reader.position];
      if (fields.length === MAX_FIELDS || wireType === 3) return undefined;
      if (wireType === 0) fields.push({ number, value: reader.int64Bits() });
      else if (wireType === 2) fields.push({ number, value: reader.bytes() });
      else {
        reader.skip(tag);
        fields.push({ number, value: hexText(bytes.subarray(start, reader.position)) });
      }
    }
    return fields;
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}

function print(out: Outline, fields: readonly Field[], schema: Schema, depth: number): void {
  for (const [index, { number, value }] of fields.entries()) {
    const known = schema[number] ?? ([String(number), undefined] as const);
    const [name, kind] = typeof known === "string" ? ([known, "text"] as const) : known;
    if (typeof value !== "object") {
      out.line(depth, `${name}: ${kind === "flag" ? value !== 0n : value}`);
      continue;
    }
    const isText = kind === "text" || (kind === undefined && looksLikeText(value)) || depth >= MAX_DEPTH - 1;
    const inner = isText ? undefined : fieldsOf(value);
    const [first, second] = inner?.map((field) => field.value) ?? [];
    if (inner === undefined) out.line(depth, `${name}: ${quotedText(value)}`);
    else if (kind === "time" && typeof first === "bigint") {
      out.line(depth, `${name}: ${timeText(first, typeof second === "bigint" ? Number(second) : 0)}`);
    } else if (kind === "entry" && inner.length === 2 && typeof first === "object" && typeof second === "object") {
      if (fields[index - 1]?.number !== number) out.line(depth, `${name}:`);
      out.line(depth + 1, `${quotedText(first)}: ${quotedText(second)}`);
    } else {
      out.line(depth, `${name}:`);
      print(out, inner, typeof kind === "object" ? kind : {}, depth + 1);
    }
  }
}

/** Protobuf does not say whether bytes are text or a message. Most messages begin with field 1, whose tag is a line break. */
function looksLikeText(bytes: Buffer): boolean {
  return bytes[0] !== 0x0a && isUtf8(bytes) && !bytes.some((byte) => byte < 0x20 && byte !== 0x0a && byte !== 0x09);
}
