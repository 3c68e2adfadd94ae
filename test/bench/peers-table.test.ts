import { expect, test } from "vitest";
import { less, more, Table } from "../../bench/peers/table.ts";

test("the last store is compared with the best other one, and a missing figure is not a zero", () => {
  const [a, b, ours] = [{ title: "A" }, { title: "B" }, { title: "Quorate" }];
  const table = new Table([a, b, ours]);
  for (const row of [more("rate"), less("cost")]) {
    table.add(row, a, 10);
    table.add(row, b, 20);
    for (const figure of [90, 25, 30]) table.add(row, ours, figure);
  }
  table.add(less("list"), a, 4);
  table.add(less("list"), ours, 2);
  table.omit("the slow disk", new Error("no permission"));
  expect(table.markdown().split("\n").slice(2)).toEqual([
    "| rate | 10 | 20 | 30 (25–90) | 1.50 |",
    "| cost | 10 | 20 | 30 (25–90) | 3.00, behind |",
    "| list | 4 | – | 2 | 0.50 |",
    "",
    "Not measured: the slow disk (no permission).",
  ]);
});

test("a count of zero has no ratio, and a row without figures keeps its place", () => {
  const [other, ours] = [{ title: "A" }, { title: "Quorate" }];
  const table = new Table([other, ours]);
  table.add(less("ready"), other, undefined);
  for (const count of [0, 3]) {
    table.add(less(`${count} lost`), other, 0);
    table.add(less(`${count} lost`), ours, count);
  }
  expect(table.markdown().split("\n").slice(2)).toEqual([
    "| ready | – | – | – |",
    "| 0 lost | 0 | 0 | – |",
    "| 3 lost | 0 | 3 | behind |",
  ]);
});
