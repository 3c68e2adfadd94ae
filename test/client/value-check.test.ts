import * as v from "valibot";
import { describe, expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { connect, json, type ValueCodec } from "../../src/client/exports.ts";
import { messagePack } from "../../src/client/message-pack.ts";

const stored = (value: unknown) => Buffer.from(JSON.stringify(value));

const zod = {
  flag: z.object({ percent: z.number().max(100), on: z.boolean().default(true) }),
  length: z.string().transform((text) => text.length),
  date: z.coerce.date(),
  slow: z.string().refine(async () => true),
};
const valibot = {
  flag: v.object({ percent: v.pipe(v.number(), v.maxValue(100)), on: v.optional(v.boolean(), true) }),
  length: v.pipe(
    v.string(),
    v.transform((text) => text.length),
  ),
  date: v.pipe(
    v.string(),
    v.transform((text) => new Date(text)),
  ),
  slow: v.pipeAsync(
    v.string(),
    v.checkAsync(async () => Promise.reject(new Error("later"))),
  ),
};

test("a codec has the type of the output of its check", () => {
  type Flag = ValueCodec<{ percent: number; on: boolean }>;
  expectTypeOf(json(zod.flag)).toEqualTypeOf<Flag>();
  expectTypeOf(json(valibot.flag)).toEqualTypeOf<Flag>();
  expectTypeOf(messagePack(zod.flag)).toEqualTypeOf<Flag>();
  expectTypeOf(json(zod.length)).toEqualTypeOf<ValueCodec<number>>();
  expectTypeOf(json(valibot.length)).toEqualTypeOf<ValueCodec<number>>();
  expectTypeOf(json(zod.length.parse)).toEqualTypeOf<ValueCodec<number>>();
  expectTypeOf(json()).toEqualTypeOf<ValueCodec<unknown>>();
  // @ts-expect-error: the schema has another type
  json<string>(zod.length);
});

describe.each(Object.entries({ zod, valibot }))("a schema of %s", (_, { flag, length, date, slow }) => {
  test("checks reads and writes, and its error names the field", () => {
    expect(json(flag).decode(stored({ percent: 5 }))).toEqual({ percent: 5, on: true });
    expect(() => json(flag).decode(stored({ percent: 150 }))).toThrow(/^percent: .*100/);
    for (const codec of [json(flag), messagePack(flag)]) {
      expect(codec.decode(codec.encode({ percent: 5, on: false }))).toEqual({ percent: 5, on: false });
      expect(() => codec.encode({ percent: 150, on: true })).toThrow(/^the value is not written.*: percent: /);
    }
  });

  test("that transforms writes only what it can read again", () => {
    expect(json(length).decode(stored("four"))).toBe(4);
    expect(() => json(length).encode(4)).toThrow("the value is not written");
    expect(json(date).decode(json(date).encode(new Date(7)))).toEqual(new Date(7));
  });

  test("that is asynchronous is refused", () => {
    expect(() => json(slow).encode("a")).toThrow("the schema is asynchronous");
    expect(() => json(slow).decode(stored("a"))).toThrow("the schema is asynchronous");
  });
});

test("the check sees the stored form of a value", () => {
  expect(() => json(z.date()).encode(new Date(0))).toThrow("the value is not written");
  expect(() => json(z.number().parse).encode(Number.POSITIVE_INFINITY)).toThrow("the value is not written");
});

test("a check that is neither a function nor a schema is refused", () => {
  expect(() => json({ type: "string" } as never)).toThrow("must be a function or a Standard Schema");
});

test("a schema in the place of a codec writes nothing, and the error names json()", async () => {
  await using db = connect("http://127.0.0.1:1");
  await expect(db.as(z.string() as never).put("k", "hello")).rejects.toThrow("pass json(schema)");
  expect(() => db.as(v.string() as never)).toThrow("pass json(schema)");
});
