/** The rows under which a call is counted. */
import type { TxnRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { bytesOfName } from "../../../api/key-text.ts";
import { ALL_KEYS, CLIENT_SEPARATOR, KEY_SEPARATOR } from "../../../api/usage.ts";
import { hostOf } from "../../../platform/network/address.ts";

const MAX_BYTES = 128;

export function clientPath(name: string, peer: string): string {
  const host = hostOf(peer);
  const shortName = bytesOfName(name).slice(0, MAX_BYTES).replaceAll(CLIENT_SEPARATOR, "\r");
  return [shortName, host, peer.slice(host.length + 1), ""].join(CLIENT_SEPARATOR);
}

/** Up to two folders, which in Kubernetes name the kind of an object: /registry/pods/. */
export function prefixOf(key: string): string {
  if (key === "\0") return ALL_KEYS;
  const start = key.slice(0, MAX_BYTES);
  const first = start.indexOf(KEY_SEPARATOR, 1);
  return first < 0 ? start : start.slice(0, Math.max(first, start.indexOf(KEY_SEPARATOR, first + 1)) + 1);
}

interface Keyed extends Partial<TxnRequest> {
  readonly key?: string;
  readonly rangeEnd?: string;
  readonly name?: string;
  readonly leader?: { readonly key: string };
}

/** The first key of a request, or the name of its lock or election. "" if it has none. */
export function firstKeyOf(service: string, request: unknown): string {
  const { key, rangeEnd, name, leader, compare, success, failure } = request as Keyed;
  // Health checks read the key 0.
  if (key !== undefined) return key === "\0" && !rangeEnd ? "" : key;
  if (service.startsWith("v3")) return leader?.key ?? `${name ?? ""}${KEY_SEPARATOR}`;
  const first = (success?.[0] ?? failure?.[0])?.request?.value ?? compare?.[0];
  return first === undefined ? "" : firstKeyOf(service, first);
}
