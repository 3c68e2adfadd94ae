import { expect, test } from "vitest";
import { RangeRequest, RangeRequestSortOrder } from "../../../proto/generated/etcdserverpb.ts";
import { type RangeResult, selectRange } from "../../../src/server/state/range.ts";
import { change, del, mvcc } from "../../storage/mvcc-fixtures.ts";

const KEYS = 60_000;
const PAGE_KEYS = 500;
const SLICE_KEYS = 1_000;
/** A page may look at the keys below one parent of leaves at each end of its range. */
const END_KEYS = 64 * 64;
const VALUE = Buffer.from("v");

const keyOf = (number: number): string => `k${String(number).padStart(6, "0")}`;

function changeEach(step: number, write: (key: string) => unknown): void {
  change(() => {
    for (let number = 0; number < KEYS; number += step) write(keyOf(number));
  });
}

function read(request: Partial<RangeRequest>): RangeResult {
  const selection = selectRange(mvcc, RangeRequest.create({ key: "k", rangeEnd: "l", ...request }));
  if (selection.kind === "error") throw selection.error;
  for (;;) {
    const result = selection.advance(SLICE_KEYS);
    if (result !== undefined) return result;
  }
}

/** Each request has the keys from the page `page` on. */
const REQUESTS: Readonly<Record<string, (page: number) => Partial<RangeRequest>>> = {
  ascending: (page) => ({ key: keyOf(page * PAGE_KEYS), limit: PAGE_KEYS }),
  descending: (page) => ({
    rangeEnd: keyOf(KEYS - page * PAGE_KEYS),
    limit: PAGE_KEYS,
    sortOrder: RangeRequestSortOrder.DESCEND,
  }),
  "count only": (page) => ({ key: keyOf(page * PAGE_KEYS), countOnly: true }),
};

test.each([
  ["deleted", () => del("k", "l")],
  ["partly deleted", () => changeEach(10, (key) => mvcc.deleteRange(key, ""))],
  ["given new keys", () => changeEach(10, (key) => mvcc.put(`${key}new`, VALUE, 0n))],
])("R-5: the work of a page does not grow with a range that was %s since its revision", (_, changeRange) => {
  changeEach(1, (key) => mvcc.put(key, VALUE, 0n));
  const lists = Object.entries(REQUESTS).map(([name, requestOf]) => {
    change(() => mvcc.put("other", VALUE, 0n));
    return { name, requestOf, revision: mvcc.currentRevision };
  });
  changeRange();
  for (let page = 0; page < KEYS / PAGE_KEYS; page++) {
    // The lists are in progress at the same time, each at its own revision.
    for (const { name, requestOf, revision } of lists) {
      const { visitedKeys } = mvcc;
      expect(read({ ...requestOf(page), revision }).count, name).toBe(KEYS - page * PAGE_KEYS);
      const mostKeys = page === 0 ? 2 * KEYS : 2 * (PAGE_KEYS + END_KEYS);
      expect(mvcc.visitedKeys - visitedKeys, `${name}, page ${page}`).toBeLessThan(mostKeys);
    }
  }
});
