import type { ConfState } from "../raft/types.ts";
import { type MemberRole, roleOf } from "./member-role.ts";

/**
 * Encodes and decodes the values that etcd stores, and sends to peers, as JSON: members, confState and downgrade. Ids
 * are unsigned 64-bit decimal numbers, so they are never converted to a double. The output is the same as that of Go's
 * encoding/json, because the hash of the store includes it.
 */
export class StoredJsonError extends Error {
  override readonly name = "StoredJsonError";
}

export interface MemberRecord {
  readonly id: bigint;
  /** Empty until the member has published its name. */
  readonly name: string;
  readonly peerURLs: readonly string[];
  readonly clientURLs: readonly string[];
  readonly role: MemberRole;
  /** How often the member has changed between replica and voter. */
  readonly roleChanges?: number;
  /** Its promotion is to be followed by a demotion. Until a voter is demoted or removed, the cluster may have a voter more than --cluster-size. */
  readonly isExtra?: boolean;
}

/** Grows with each change of a member's role. So it shows which of two records of one member is the later one. */
export function roleVersion({ role, roleChanges = 0 }: Pick<MemberRecord, "role" | "roleChanges">): number {
  return 2 * roleChanges + (role === "voter" ? 1 : 0);
}

/** The context of the entry that promotes a member. */
export function promotionJson(id: bigint, isExtra = false): string {
  return `{"id":${id},"peerURLs":null,"isPromote":true${isExtra ? `,"isExtra":true` : ""}}`;
}

/** Whether the member has run in this cluster, so that it may have voted. Each member announces its client URLs at its first start. */
export function hasRun(member: Pick<MemberRecord, "clientURLs"> | undefined): boolean {
  return member !== undefined && member.clientURLs.length > 0;
}

export interface DowngradeRecord {
  readonly targetVersion: string;
  readonly enabled: boolean;
}

export function memberJson(member: MemberRecord): string {
  let out = `{"id":${BigInt.asUintN(64, member.id)},"peerURLs":${list(member.peerURLs)}`;
  if (member.role !== "voter") out += `,"isLearner":true`;
  if (member.role === "replica") out += `,"isReplica":true`;
  if (member.roleChanges) out += `,"roleChanges":${member.roleChanges}`;
  if (member.isExtra) out += `,"isExtra":true`;
  if (member.name !== "") out += `,"name":${text(member.name)}`;
  if (member.clientURLs.length > 0) out += `,"clientURLs":${list(member.clientURLs)}`;
  return `${out}}`;
}

/**
 * Encodes a learner that is to be added, with the proposer's limit for learners. All members use this limit instead of
 * their own, so they decide alike. etcd ignores the field.
 */
export function learnerJson(member: MemberRecord, maxLearners: number): string {
  return `${memberJson(member).slice(0, -1)},"maxLearners":${maxLearners}}`;
}

/** Returns the limit from `learnerJson`. Undefined if the proposer did not set one. */
export function maxLearnersOf(fields: Fields): number | undefined {
  const limit = fields["maxLearners"];
  return limit === undefined ? undefined : Number(idOf(limit, "maxLearners"));
}

export function parseMemberJson(json: string): MemberRecord {
  return memberOf(parseObject(json));
}

/** Parses the response to GET /members. */
export function parseMembersJson(json: string): readonly MemberRecord[] {
  const list = parseJson(json);
  if (!Array.isArray(list)) throw new StoredJsonError("not a list of members");
  return list.map((item) => {
    if (!isFields(item)) throw new StoredJsonError("a member is not an object");
    return memberOf(item);
  });
}

/** Parses a member in an object that has other fields, too. */
export function memberOf(fields: Fields): MemberRecord {
  return {
    id: idOf(fields["id"], "id"),
    name: stringOf(fields["name"], "name"),
    peerURLs: stringsOf(fields["peerURLs"], "peerURLs"),
    clientURLs: stringsOf(fields["clientURLs"], "clientURLs"),
    role: roleIn(fields),
    ...(booleanOf(fields["isExtra"], "isExtra") && { isExtra: true }),
    ...("roleChanges" in fields && { roleChanges: Number(idOf(fields["roleChanges"], "roleChanges")) }),
  };
}

function roleIn(fields: Fields): MemberRole {
  const isLearner = booleanOf(fields["isLearner"], "isLearner");
  const isReplica = booleanOf(fields["isReplica"], "isReplica");
  if (isReplica && !isLearner) throw new StoredJsonError("a member has isReplica without isLearner");
  return roleOf({ isLearner, isReplica });
}

export function confStateJson(confState: ConfState): string {
  let out = "{";
  if (confState.voters.length > 0) out += `"voters":[${confState.voters.join()}],`;
  if (confState.learners.length > 0) out += `"learners":[${confState.learners.join()}],`;
  return `${out}"auto_leave":false}`;
}

export function parseConfStateJson(json: string): ConfState {
  const fields = parseObject(json);
  const ids = (field: string): bigint[] => listOf(fields[field], field).map((id) => idOf(id, field));
  if (ids("voters_outgoing").length > 0) {
    throw new StoredJsonError("the stored configuration is a joint one, which no etcd 3.x server makes");
  }
  return { voters: ids("voters"), learners: ids("learners") };
}

export function downgradeJson(downgrade: DowngradeRecord): string {
  return `{"target-version":${text(downgrade.targetVersion)},"enabled":${downgrade.enabled}}`;
}

export function parseDowngradeJson(json: string): DowngradeRecord {
  const fields = parseObject(json);
  return {
    targetVersion: stringOf(fields["target-version"], "target-version"),
    enabled: booleanOf(fields["enabled"], "enabled"),
  };
}

/** Parsed JSON in which each number is a NumberText. */
export type Fields = { readonly [field: string]: unknown };

interface NumberText {
  readonly number: string;
}

const STRING_OR_NUMBER = /"(?:[^"\\]|\\.)*"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/g;

export function parseObject(json: string): Fields {
  const parsed = parseJson(json);
  if (!isFields(parsed)) throw new StoredJsonError(`not a JSON object: ${json}`);
  return parsed;
}

/** Like JSON.parse, but keeps all digits of numbers. */
function parseJson(json: string): unknown {
  const exact = json.replace(STRING_OR_NUMBER, (token) => (token.startsWith('"') ? token : `{"number":"${token}"}`));
  try {
    return JSON.parse(exact);
  } catch {
    throw new StoredJsonError(`not JSON: ${json}`);
  }
}

function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function isNumberText(value: unknown): value is NumberText {
  return isFields(value) && typeof value["number"] === "string";
}

function idOf(value: unknown, field: string): bigint {
  if (isNumberText(value) && /^\d+$/.test(value.number)) {
    const id = BigInt(value.number);
    if (id < 1n << 64n) return id;
  }
  throw new StoredJsonError(`${field} is not an unsigned 64-bit number`);
}

function listOf(value: unknown, field: string): unknown[] {
  if (value === undefined || value === null) return [];
  if (!Array.isArray(value)) throw new StoredJsonError(`${field} is not a list`);
  return value;
}

export function stringOf(value: unknown, field: string): string {
  if (value === undefined || value === null) return "";
  if (typeof value !== "string") throw new StoredJsonError(`${field} is not a string`);
  return value;
}

export function stringsOf(value: unknown, field: string): string[] {
  return listOf(value, field).map((item) => {
    if (typeof item !== "string") throw new StoredJsonError(`${field} contains an item that is not a string`);
    return item;
  });
}

export function booleanOf(value: unknown, field: string): boolean {
  if (value === undefined || value === null) return false;
  if (typeof value !== "boolean") throw new StoredJsonError(`${field} is not a boolean`);
  return value;
}

function list(items: readonly string[]): string {
  return `[${items.map(text).join()}]`;
}

/** Characters that Go escapes although JSON does not require it. */
const GO_ESCAPES = /[<>&\u2028\u2029]/g;

function text(value: string): string {
  return JSON.stringify(value).replace(GO_ESCAPES, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
