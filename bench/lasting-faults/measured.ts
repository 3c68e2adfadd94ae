import { type Cell, missesOf } from "../../test/chaos/lasting/cells.ts";
import type { Row, RowResult } from "../../test/chaos/lasting/rows.ts";

export const SYSTEMS = ["quorate", "etcd"] as const;
export type System = (typeof SYSTEMS)[number];
export const TITLES: Readonly<Record<System, string>> = { quorate: "Quorate", etcd: "etcd" };

/** A line of bench/lasting-faults.jsonl. */
export interface Measured extends RowResult {
  readonly system: System;
  readonly row: string;
  /** The version and the machine. */
  readonly origin: string;
}

export const isServed = (cell: Cell): boolean => missesOf(cell).length === 0;

export function find(all: readonly Measured[], system: System, { name }: Row): Measured | undefined {
  return all.find((measured) => measured.system === system && measured.row === name);
}

/** A row with a problem proves nothing. */
export function validCells(measured: Measured | undefined): readonly Cell[] {
  return measured?.problems.length === 0 ? measured.cells : [];
}

export function scoreOf(all: readonly Measured[], system: System): string {
  const cells = all.filter((measured) => measured.system === system).flatMap(validCells);
  return `${cells.filter(isServed).length} of ${cells.length}`;
}
