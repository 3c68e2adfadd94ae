import { TxnRequest } from "../../proto/generated/etcdserverpb.ts";
import { validateTxn } from "../../src/api/validate.ts";
import { op, Session } from "../../test/server/state/harness.ts";
import { FakeCluster } from "../../test/simulator/checkers/fake-cluster.ts";
import { checkGeneral } from "../../test/simulator/checkers/general.ts";
import { checkLinearizability } from "../../test/simulator/checkers/linearizability.ts";
import { get, put } from "../../test/simulator/plain-requests.ts";
import { durationMs, type Figures, inMs } from "./figure.ts";
import { histories } from "./histories.ts";

/** Inputs so large that a quadratic algorithm misses the limit. */
export async function* algorithms(): Figures {
  yield inMs("validate transactions of 100,000 operations", await validation(), 15_000);
  yield inMs("apply a transaction of 40,000 operations", await transaction(), 5_000);
  yield inMs("check a history of 10,000 operations", await history(), 3_000);
  yield* histories();
}

function scattered(count: number): string[] {
  return Array.from({ length: count }, (_, i) => String((i * 7_919) % count).padStart(6, "0"));
}

function validation(): Promise<number> {
  const flat = scattered(50_000).flatMap((key) => [op.del(`d${key}`), op.put(`p${key}`)]);
  const siblings = flat.map((inner) => op.txn({ success: [inner] }));
  return durationMs(() => {
    for (const success of [flat, siblings]) validateTxn(TxnRequest.create({ success }), 1_000_000);
  });
}

async function transaction(): Promise<number> {
  const session = await Session.open();
  const keys = scattered(20_000);
  for (const key of keys) session.put(`p${key}`);
  const success = keys.flatMap((key) => [op.del(`d${key}`, `d${key}~`), op.put(`p${key}`, "", { ignoreValue: true })]);
  return durationMs(() => session.txn({ success }));
}

function history(): Promise<number> {
  const cluster = new FakeCluster();
  for (let i = 0; i < 10_000; i++) {
    const key = `k${i % 20}`;
    if (i % 3 === 0) cluster.ask(get(key));
    else if (i % 7 === 0) cluster.ask(get("k1", "k3"));
    else cluster.ask(put(key, `${i}`, { prevKv: i % 2 === 0 }));
  }
  return durationMs(() => [cluster.check(checkLinearizability), checkGeneral(cluster.history)]);
}
