import { expect, test } from "vitest";
import { less, Table } from "../../bench/peers/table.ts";
import { coresMarkdown } from "../../bench/production/cores.ts";

const other = { title: "../other", isQuorate: true, cpuUs: 200 };
const etcd = { title: "etcd", isQuorate: false, cpuUs: 300 };
const quorate = { title: "Quorate", isQuorate: true, cpuUs: 120 };

test.each([
  [[etcd, quorate], "| get | 300 | 120 | 2.5 |"],
  [[other, etcd, quorate], "| get | 200 | 300 | 120 | 2.5 |"],
  [[other, quorate], "| get | 200 | 120 | – |"],
  [[etcd], "| get | 300 | – |"],
])("the cores are etcd's time divided by that of this checkout, and need both (%#)", (stores, row) => {
  const table = new Table(stores);
  for (const store of stores) table.add(less("get"), store, store.cpuUs);
  const text = coresMarkdown(table, stores);
  expect(text).toContain("| Cores (calculated) |");
  expect(text.split("\n").at(-1)).toBe(row);
});
