import { expect, test } from "vitest";
import { decode, encode } from "../../proto/codec.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { Rpc } from "../support/client.ts";
import { METHOD_NAMES } from "../support/every-method.ts";
import { createRandom } from "../support/random.ts";
import { CONDITION_NAMES, drawPlan, FIRST_SHAPES } from "./plan.ts";
import { type Known, REQUESTS } from "./requests.ts";

const KNOWN: Known = {
  memberIds: [1n],
  addedId: 2n,
  addedUrl: "url",
  leaderKey: { name: "n", key: "k", rev: 1, lease: 1n },
  lockKey: "k",
};

test("consecutive seeds have each shape with and without authentication, and each round has every method", () => {
  const plans = Array.from({ length: 2 * FIRST_SHAPES.length }, (_, i) => drawPlan(100 + i));
  expect(new Set(plans.map(({ shapes, hasAuth }) => `${shapes[0]} ${hasAuth}`)).size).toBe(plans.length);
  for (const { steps } of plans) expect(new Set(steps.map(({ method }) => method))).toEqual(new Set(METHOD_NAMES));
  expect(drawPlan(100)).toEqual(plans[0]);
});

test("any eight consecutive seeds have each condition, the hot key and deletions three times, and the conditions meet in every way", () => {
  const plans = Array.from({ length: 400 }, (_, seed) => drawPlan(seed));
  for (let first = 0; first < 30; first++) {
    const drawn = plans.slice(first, first + 8).flatMap(({ shapes, conditions }) => [...shapes, ...conditions]);
    const timesOf = (...names: string[]): number => drawn.filter((name) => names.includes(name)).length;
    for (const name of [...CONDITION_NAMES, "hot-key"]) expect(timesOf(name), name).toBeGreaterThanOrEqual(3);
    expect(timesOf("recreated", "deleted")).toBeGreaterThanOrEqual(3);
  }
  expect(new Set(plans.map(({ conditions }) => `${conditions}`)).size).toBe(2 ** CONDITION_NAMES.length);
});

/** Records for each field, also of inner messages, whether it has ever had another value than its default. */
function noteFields(value: unknown, path: string, isSet: Map<string, boolean>): void {
  if (Array.isArray(value) || value instanceof Uint8Array) {
    isSet.set(path, isSet.get(path) || value.length > 0);
    if (Array.isArray(value) && value.length > 0) noteFields(value.at(-1), path, isSet);
  } else if (typeof value !== "object" || value === null) isSet.set(path, isSet.get(path) || Boolean(value));
  else if ("kind" in value && "value" in value)
    noteFields(value.value, value.kind === "requestTxn" ? "" : `${value.kind}`, isSet);
  else for (const [name, field] of Object.entries(value)) noteFields(field, `${path}.${name}`, isSet);
}

test.each(METHOD_NAMES)("the requests of %s use every field", (method) => {
  const codec = (rpcs[method] as Rpc<object, object>).request;
  const random = createRandom(1);
  const isSet = new Map<string, boolean>();
  for (let i = 0; i < 200; i++) {
    const request = REQUESTS[method]({ ...KNOWN, random, keys: 10, revision: 10, destroys: i % 5 === 0 });
    noteFields(decode(codec, encode(codec, codec.create(request))), "", isSet);
  }
  expect([...isSet.keys()].filter((path) => !isSet.get(path))).toEqual([]);
});
