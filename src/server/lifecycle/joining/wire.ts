/** Converts between the messages of --join and their JSON. As 0.8.0 expects, two fields have other names there, and a role is two flags. */
import { type MemberRole, ROLE_FLAGS, roleOf } from "../../../../storage/member-role.ts";

type Fields = Record<string, unknown>;
type Names = { readonly recordId: string; readonly records: string };

const IN_CODE: Names = { recordId: "recordId", records: "records" };
const ON_WIRE: Names = { recordId: "seatId", records: "seats" };

export function toWire(message: object): Buffer {
  return Buffer.from(JSON.stringify(translate(message, IN_CODE, ON_WIRE, recordToWire)));
}

/** Throws SyntaxError. The caller must check the shape of the result. */
export function fromWire(json: Buffer): unknown {
  return translate(JSON.parse(json.toString()), ON_WIRE, IN_CODE, recordFromWire);
}

function translate(message: unknown, source: Names, target: Names, convert: (record: Fields) => Fields): unknown {
  if (!hasFields(message)) return message;
  const result = renamed(message, source.recordId, target.recordId);
  const { from } = result;
  if (!hasFields(from) || !hasFields(from["view"])) return result;
  const view = renamed(from["view"], source.records, target.records);
  const records = view[target.records];
  if (Array.isArray(records)) view[target.records] = records.map((each) => (hasFields(each) ? convert(each) : each));
  return { ...result, from: { ...from, view } };
}

function recordToWire({ role, ...rest }: Fields): Fields {
  return { ...rest, ...ROLE_FLAGS[role as MemberRole] };
}

/** A record with invalid flags gets no role, so the check of its shape fails. */
function recordFromWire({ isLearner, isReplica = false, ...rest }: Fields): Fields {
  const isValid = typeof isLearner === "boolean" && typeof isReplica === "boolean";
  return { ...rest, role: isValid ? roleOf({ isLearner, isReplica }) : undefined };
}

function renamed(fields: Fields, from: string, to: string): Fields {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name === from ? to : name, value]));
}

function hasFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
