import { expect, test } from "vitest";
import { decode, encode } from "../../../proto/codec.ts";
import { InternalRaftRequest, type RequestOp, TxnRequest } from "../../../proto/generated/etcdserverpb.ts";
import { decodeLazily } from "../../../src/server/state/lazy-txn.ts";
import { createRandom } from "../../support/random.ts";
import { drawEntry, mutate } from "./commands.ts";
import { compare, op, Session } from "./harness.ts";

test("an entry that is decoded lazily has the same content, or fails at once with the same error", () => {
  const random = createRandom(1);
  const outcome = (read: () => InternalRaftRequest): string => {
    let request: InternalRaftRequest;
    try {
      request = read();
    } catch (error) {
      return String(error);
    }
    return request.txn === undefined ? "" : encode(TxnRequest, request.txn).toString("hex");
  };
  for (let index = 1; index <= 2_000; index++) {
    const data = Buffer.from(drawEntry(random, index, 10).data);
    if (random.chance(0.3)) mutate(random, data);
    expect(outcome(() => decodeLazily(data, random.below(3)))).toBe(outcome(() => decode(InternalRaftRequest, data)));
  }
});

test("a transaction with thousands of nested ones takes the right branch in each", async () => {
  const session = await Session.open();
  const ops = (make: (i: number) => RequestOp) => Array.from({ length: 50 }, (_, i) => make(i));
  const branch = (n: number) =>
    op.txn({
      compare: [compare("none", 0, 0, { kind: "version", value: n % 3 })],
      success: [op.put(`k${1_000 + n}`, "yes")],
      failure: [op.txn({ success: [op.put(`k${1_000 + n}`, "no")] })],
    });
  session.txn({ success: ops((i) => op.txn({ success: ops((j) => branch(50 * i + j)) })) });
  expect(session.all()).toEqual(Array.from({ length: 2_500 }, (_, n) => `k${1_000 + n}=${n % 3 === 0 ? "yes" : "no"}`));
});
