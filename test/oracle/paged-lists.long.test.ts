/** The oracle's random requests use so few keys that the index has one leaf. These lists need the totals of inner nodes. */
import { expect, test } from "vitest";
import { CompactionRequest, DeleteRangeRequest, RangeRequest, TxnRequest } from "../../proto/generated/etcdserverpb.ts";
import { createRandom } from "../support/random.ts";
import { putOp } from "../support/requests.ts";
import type { Operation } from "./operation.ts";
import { withPair } from "./pair.ts";

const KEYS = 5_120;
const TXN_KEYS = 128;
const LISTS = 6;

const keyOf = (number: number): string => `p/${String(number).padStart(5, "0")}`;

test("R-5: pages of old revisions have etcd's counts, while keys change and are compacted", async () => {
  const random = createRandom(1);
  await withPair({ members: 1 }, async ({ judge, judged }) => {
    let revision = 1;
    const compare = async (operation: Operation): Promise<void> => {
      const [theirs, ours] = await Promise.all([judge.ask(operation, revision), judged.ask(operation, revision)]);
      expect(theirs.kind).toBe("ok");
      expect(ours).toEqual(theirs);
      if (theirs.kind === "ok") revision = theirs.revision ?? revision;
    };
    const putFrom = (from: number): Promise<void> => {
      const success = Array.from({ length: TXN_KEYS }, (_, i) => putOp(keyOf(from + i)));
      return compare({ kind: "txn", member: 0, request: TxnRequest.create({ success }) });
    };
    const deleteFrom = (from: number): Promise<void> => {
      const request = DeleteRangeRequest.create({
        key: keyOf(from),
        rangeEnd: keyOf(from + random.pick([1, 40, 300])),
      });
      return compare({ kind: "deleteRange", member: 0, request });
    };
    for (let from = 0; from < KEYS; from += TXN_KEYS) await putFrom(from);
    for (let list = 0; list < LISTS; list++) {
      const listed = revision;
      for (let page = 0; page < 10; page++) {
        await (random.chance(0.5) ? putFrom : deleteFrom)(random.below(KEYS));
        if (page === 5) {
          const request = CompactionRequest.create({ revision: listed, physical: list % 2 === 0 });
          await compare({ kind: "compact", member: 0, request });
        }
        const request = RangeRequest.create({
          key: keyOf((page * KEYS) / 10),
          rangeEnd: "p0",
          limit: random.pick([1, 100]),
          revision: listed,
          sortOrder: random.pick([0, 0, 2]),
          countOnly: random.chance(0.2),
        });
        await compare({ kind: "range", member: 0, request });
      }
    }
  });
}, 180_000);
