import { expect, test } from "vitest";
import { encode } from "../../../../proto/codec.ts";
import { RangeResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { jsonMethods } from "../../../../proto/generated/json-fields.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import type { JsonField } from "../../../../proto/json-field.ts";
import { fieldsOf, type Message } from "../../../../src/server/client-port/json/json-fields.ts";
import { messageOf } from "../../../../src/server/client-port/json/json-to-message.ts";
import { JsonParts, jsonOf } from "../../../../src/server/client-port/json/message-to-json.ts";

const RANGE = "etcdserverpb.RangeResponse";
const pair = (key: string): Buffer => encode(KeyValue, KeyValue.create({ key }));

/** Returns JSON in which each field has a value. `choice` selects the field of a union, and the value of an enum. */
function sampleOf(name: string, choice: number, depth = 0): object {
  const all = fieldsOf(name);
  const fields = all.filter((field) => {
    if (field.message !== undefined && depth > 4) return false;
    const union = all.filter(({ oneof }) => oneof === field.oneof);
    return field.oneof === undefined || union[choice % union.length] === field;
  });
  return Object.fromEntries(
    fields.map((field) => {
      const value = sampleValue(field, choice, depth);
      return [field.json, field.repeated ? [value, value] : value];
    }),
  );
}

function sampleValue({ type, message, values = {}, big }: JsonField, choice: number, depth: number): unknown {
  if (message !== undefined) return sampleOf(message, choice, depth + 1);
  const sameForAll = { bool: true, int32: -7, uint32: 7, string: 'é"\\\n<', bytes: "AP8=", key: "/wBh" };
  if (type in sameForAll) return sameForAll[type as keyof typeof sameForAll];
  if (type === "enum") return Object.keys(values).slice(1)[choice] ?? 99;
  return big ? "9223372036854775807" : "9007199254740991";
}

test.each([...new Set(Object.values(jsonMethods).flat())])("%s is written as it was read", (name) => {
  for (let choice = 0; choice < 5; choice++) {
    const text = JSON.stringify(sampleOf(name, choice));
    const message = messageOf(name, Buffer.from(text).toString("latin1"));
    expect([...jsonOf(name, message)].join("")).toBe(text);
  }
});

test("a list continues in the next part, also after an empty part", () => {
  const parts = new JsonParts(RANGE);
  const pieces = [{ kvs: [pair("a")] }, {}, { kvs: [pair("b")] }, { count: 2 }].flatMap((part) => [
    ...parts.add(RangeResponse.create(part) as unknown as Message),
  ]);
  expect(pieces.join("") + parts.end()).toBe('{"kvs":[{"key":"YQ=="},{"key":"Yg=="}],"count":"2"}');
});

test("a long list within a transaction is written in short pieces", () => {
  const value = RangeResponse.create({ kvs: Array.from({ length: 1_000 }, () => pair("a")) });
  const response = { succeeded: true, responses: [{ response: { kind: "responseRange", value } }] };
  const lengths = [...jsonOf("etcdserverpb.TxnResponse", response)].map(({ length }) => length);
  expect(lengths.length).toBeGreaterThan(1_000);
  expect(Math.max(...lengths)).toBeLessThan(100);
});
