import { expect, test } from "vitest";
import { encode } from "../../../../proto/codec.ts";
import { TxnRequest, TxnResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { errors } from "../../../../src/api/errors.ts";
import { unary } from "../../../../src/api/rpc.ts";
import { txnTooLarge } from "../../../../src/api/txn-size.ts";
import { messageOf } from "../../../../src/server/client-port/json/json-to-message.ts";
import { decodeRequest } from "../../../../src/server/client-port/rpc/call-rules.ts";
import { guardTxnSize } from "../../../../src/server/services/guards/txn-guard.ts";
import { op } from "../../state/harness.ts";
import { invoke } from "../fake-server.ts";

const puts = (count: number) => TxnRequest.create({ success: Array(count).fill(op.put("a")) });

test("running transactions share a limit of operations, which does not lock out small ones", async () => {
  const handler = unary(rpcs.KVTxn, ({ success }) => {
    if (success.length === 99) throw errors.duplicateKey;
    return success.length === 98 ? Promise.reject(errors.timeout) : Promise.resolve(TxnResponse.create());
  });
  let lacksLogin = false;
  const handlers = guardTxnSize([handler], 100, () => lacksLogin);
  const send = (request: Partial<TxnRequest>) =>
    invoke(handlers, rpcs.KVTxn, request).then(
      () => "ok",
      (error) => error,
    );
  expect(await send({ failure: [op.range("a"), op.txn(puts(96))] })).toEqual(txnTooLarge(100));
  expect(await Promise.all([60, 41, 40, 8].map(puts).map(send))).toEqual(["ok", errors.tooManyRequests, "ok", "ok"]);
  expect([await send(puts(99)), await send(puts(98)), await send(puts(100))]).toEqual([
    errors.duplicateKey,
    errors.timeout,
    "ok",
  ]);
  lacksLogin = true;
  const ofStrangers = [100, 12].map(puts).map(send);
  lacksLogin = false;
  expect(await Promise.all([...ofStrangers, send(puts(100))])).toEqual([errors.tooManyRequests, "ok", "ok"]);
});

test("both decoders give up at the limit", () => {
  expect(decodeRequest(TxnRequest, encode(TxnRequest, puts(100)), 100)).toHaveProperty("success.length", 100);
  expect(decodeRequest(TxnRequest, encode(TxnRequest, puts(101)), 100)).toEqual(txnTooLarge(100));
  const json = (count: number) =>
    messageOf("etcdserverpb.TxnRequest", JSON.stringify({ success: Array(count).fill({ request_put: {} }) }), 100);
  expect(json(100)).toHaveProperty("success.length", 100);
  expect(() => json(101)).toThrow(txnTooLarge(100));
});
