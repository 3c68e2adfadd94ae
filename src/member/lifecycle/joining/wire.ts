/** Converts between the messages of --join and their JSON. Two fields have other names there, which released versions expect. */

type Fields = Record<string, unknown>;
type Names = { readonly recordId: string; readonly records: string };

const IN_CODE: Names = { recordId: "recordId", records: "records" };
const ON_WIRE: Names = { recordId: "seatId", records: "seats" };

export function toWire(message: object): Buffer {
  return Buffer.from(JSON.stringify(translate(message, IN_CODE, ON_WIRE)));
}

/** Throws SyntaxError. The caller must check the shape of the result. */
export function fromWire(json: Buffer): unknown {
  return translate(JSON.parse(json.toString()), ON_WIRE, IN_CODE);
}

function translate(message: unknown, source: Names, target: Names): unknown {
  if (!hasFields(message)) return message;
  const result = renamed(message, source.recordId, target.recordId);
  const { from } = result;
  if (!hasFields(from) || !hasFields(from["view"])) return result;
  return { ...result, from: { ...from, view: renamed(from["view"], source.records, target.records) } };
}

/** Keeps the order of the fields, because a released version does not recognize `seats` as the first field of a view. */
function renamed(fields: Fields, from: string, to: string): Fields {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name === from ? to : name, value]));
}

function hasFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
