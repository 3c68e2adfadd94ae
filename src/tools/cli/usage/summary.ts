/** Combines the reports of members into ranked trees of clients and prefixes. Pure. */
import type { UsageResponse } from "../../../../proto/generated/quoratepb.ts";
import {
  type Amounts,
  addAmounts,
  CLIENT_SEPARATOR,
  KEY_SEPARATOR,
  loadOf,
  noAmounts,
  parentOf,
} from "../../../api/usage.ts";

export const ORDERS = {
  load: loadOf,
  requests: ({ requests }) => requests,
  bytes: ({ receivedBytes, sentBytes }) => receivedBytes + sentBytes,
  time: ({ timeMs }) => timeMs,
  delay: ({ delayMs }) => delayMs,
  watches: ({ watches }) => watches,
  leases: ({ leases }) => leases,
} satisfies Record<string, (amounts: Amounts) => number>;
export type Order = keyof typeof ORDERS;

export interface MemberUsage {
  readonly member: string;
  /** The report, or why there is none. */
  readonly usage: UsageResponse | string;
}

/** The amounts are per second, except for watches and leases. They include those of the deeper lines that follow. */
export interface UsageLine extends Amounts {
  readonly depth: number;
  /** Of the load of all lines, from 0 to 1. */
  readonly share: number;
  /** The typical call. In a line of prefixes, `prefix` is that of the line. It has one character per byte. */
  readonly method: string;
  readonly prefix: string;
}

export interface ClientLine extends UsageLine {
  /** With one character per byte. */
  readonly name: string;
  /** A host, with the port if the line is one connection. Empty if the line has several hosts. */
  readonly address: string;
  /** Empty unless the line is one connection. */
  readonly member: string;
}

export interface UsageSummary {
  readonly total: Amounts;
  readonly clients: readonly ClientLine[];
  readonly prefixes: readonly UsageLine[];
  readonly missing: readonly { readonly member: string; readonly reason: string }[];
}

interface Branch {
  readonly path: string;
  readonly member: string;
  readonly amounts: Amounts;
  readonly children: Branch[];
  hasOwnRow: boolean;
  typical: { readonly load: number; readonly method: string; readonly prefix: string };
}

/** A member that has just started would turn a few calls into a high rate. */
const MIN_PERIOD_MS = 1_000;

export function summaryOf(members: readonly MemberUsage[], order: Order, limit: number): UsageSummary {
  const clients = treeOf(members, "clients");
  return {
    total: totalOf(clients),
    clients: ranked(clients, order, limit).map(([{ path, member }, line]) => {
      const [name = "", host = "", port = ""] = path.split(CLIENT_SEPARATOR);
      return { name, address: port === "" ? host : `${host}:${port}`, member, ...line };
    }),
    prefixes: ranked(treeOf(members, "prefixes"), order, limit).map(([{ path }, line]) => ({ ...line, prefix: path })),
    missing: members.flatMap(({ member, usage }) => (typeof usage === "string" ? { member, reason: usage } : [])),
  };
}

/** Returns the top level. There, the empty path stands for the rows that members have folded completely. */
function treeOf(members: readonly MemberUsage[], kind: "clients" | "prefixes"): Branch[] {
  const separator = kind === "clients" ? CLIENT_SEPARATOR : KEY_SEPARATOR;
  const top: Branch[] = [];
  const branches = new Map<string, Branch>();
  /** Returns the branch and then its ancestors. */
  const chainOf = (path: string, member: string): Branch[] => {
    const parent = parentOf(path, separator);
    const ancestors = parent === "" ? [] : chainOf(parent, "");
    let branch = branches.get(path + member);
    if (branch === undefined) {
      const typical = { load: -1, method: "", prefix: "" };
      branch = { path, member, amounts: noAmounts(), children: [], hasOwnRow: false, typical };
      branches.set(path + member, branch);
      (ancestors[0]?.children ?? top).push(branch);
    }
    return [branch, ...ancestors];
  };
  for (const { member, usage } of members) {
    if (typeof usage === "string") continue;
    for (const row of usage[kind]) {
      const isConnection = kind === "clients" && row.path.split(separator).length > 3;
      const load = loadOf(row);
      for (const branch of chainOf(row.path, isConnection ? member : "")) {
        addAmounts(branch.amounts, row, 1_000 / Math.max(MIN_PERIOD_MS, usage.periodMs));
        branch.hasOwnRow ||= branch.path === row.path;
        if (load > branch.typical.load) branch.typical = { load, method: row.method, prefix: row.prefix };
      }
    }
  }
  return top.map(collapsed);
}

/** Replaces each branch that says no more than its only child. */
function collapsed(branch: Branch): Branch {
  const children = branch.children.map(collapsed);
  return children.length === 1 && !branch.hasOwnRow ? (children[0] as Branch) : { ...branch, children };
}

function totalOf(branches: readonly Branch[]): Amounts {
  const total = noAmounts();
  for (const { amounts } of branches) addAmounts(total, amounts);
  return total;
}

/** Returns the `limit` largest branches, each below its parent. No branch is larger than its parent. */
function ranked(top: readonly Branch[], order: Order, limit: number): (readonly [Branch, UsageLine])[] {
  const totalLoad = loadOf(totalOf(top)) || 1;
  const compare = ({ amounts: a }: Branch, { amounts: b }: Branch): number =>
    ORDERS[order](b) - ORDERS[order](a) || loadOf(b) - loadOf(a);
  const linesOf = (branches: readonly Branch[], depth: number): (readonly [Branch, UsageLine])[] =>
    branches.toSorted(compare).flatMap((branch) => {
      const { amounts, typical, children } = branch;
      const share = loadOf(amounts) / totalLoad;
      const line = { depth, share, ...amounts, method: typical.method, prefix: typical.prefix };
      return [[branch, line] as const, ...linesOf(children, depth + 1)];
    });
  const lines = linesOf(top, 0);
  const largest = new Set(lines.toSorted(([a], [b]) => compare(a, b)).slice(0, limit));
  return lines.filter((line) => largest.has(line));
}
