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
  /** The load of the rows by their typical method, and then by their prefix. */
  readonly calls: Map<string, Map<string, number>>;
}

/** A member that has just started would turn a few calls into a high rate. */
const MIN_PERIOD_MS = 1_000;

/** The path of the console's own connections. A real name is followed by a separator. */
const OWN = "(this console)";

/** The connections whose address `isOwn` accepts share one line, which comes last. */
export function summaryOf(
  members: readonly MemberUsage[],
  order: Order,
  limit: number,
  isOwn: (address: string) => boolean = () => false,
): UsageSummary {
  const clients = treeOf(members, "clients", (path) => (isOwn(clientAt(path).address) ? OWN : path));
  return {
    total: totalOf(clients),
    clients: ranked(clients, order, limit, OWN).map(([{ path, member }, line]) => ({
      ...clientAt(path),
      member,
      ...line,
    })),
    prefixes: ranked(treeOf(members, "prefixes"), order, limit).map(([{ path }, line]) => ({ ...line, prefix: path })),
    missing: members.flatMap(({ member, usage }) => (typeof usage === "string" ? { member, reason: usage } : [])),
  };
}

function clientAt(path: string): Pick<ClientLine, "name" | "address"> {
  const [name = "", host = "", port = ""] = path.split(CLIENT_SEPARATOR);
  return { name, address: port === "" ? host : `${host}:${port}` };
}

/** Returns the top level. There, the empty path stands for the rows that members have folded completely. */
function treeOf(
  members: readonly MemberUsage[],
  kind: "clients" | "prefixes",
  pathOf = (path: string) => path,
): Branch[] {
  const separator = kind === "clients" ? CLIENT_SEPARATOR : KEY_SEPARATOR;
  const top: Branch[] = [];
  const branches = new Map<string, Branch>();
  /** Returns the branch and then its ancestors. */
  const chainOf = (path: string, member: string): Branch[] => {
    const parent = parentOf(path, separator);
    const ancestors = parent === "" ? [] : chainOf(parent, "");
    let branch = branches.get(path + member);
    if (branch === undefined) {
      branch = { path, member, amounts: noAmounts(), children: [], hasOwnRow: false, calls: new Map() };
      branches.set(path + member, branch);
      (ancestors[0]?.children ?? top).push(branch);
    }
    return [branch, ...ancestors];
  };
  for (const { member, usage } of members) {
    if (typeof usage === "string") continue;
    for (const row of usage[kind]) {
      const path = pathOf(row.path);
      const isConnection = kind === "clients" && path.split(separator).length > 3;
      for (const branch of chainOf(path, isConnection ? member : "")) {
        addAmounts(branch.amounts, row, 1_000 / Math.max(MIN_PERIOD_MS, usage.periodMs));
        branch.hasOwnRow ||= branch.path === path;
        const loads = branch.calls.get(row.method) ?? new Map<string, number>();
        loads.set(row.prefix, (loads.get(row.prefix) ?? 0) + loadOf(row));
        branch.calls.set(row.method, loads);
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

const heaviest = (loads: Iterable<readonly [string, number]>): string =>
  [...loads].sort(([, a], [, b]) => b - a)[0]?.[0] ?? "";

/** Adds up the rows, because a loop of commands makes many light connections. */
function typicalCall({ calls }: Branch): Pick<UsageLine, "method" | "prefix"> {
  const sumOf = (loads: Map<string, number>): number => [...loads.values()].reduce((sum, load) => sum + load, 0);
  const method = heaviest(Array.from(calls, ([name, loads]) => [name, sumOf(loads)] as const));
  return { method, prefix: heaviest(calls.get(method) ?? []) };
}

function totalOf(branches: readonly Branch[]): Amounts {
  const total = noAmounts();
  for (const { amounts } of branches) addAmounts(total, amounts);
  return total;
}

/** Returns the `limit` largest branches, each below its parent. No branch is larger than its parent. `lastPath` follows them. */
function ranked(
  top: readonly Branch[],
  order: Order,
  limit: number,
  lastPath?: string,
): (readonly [Branch, UsageLine])[] {
  const totalLoad = loadOf(totalOf(top)) || 1;
  const compare = ({ amounts: a }: Branch, { amounts: b }: Branch): number =>
    ORDERS[order](b) - ORDERS[order](a) || loadOf(b) - loadOf(a);
  const linesOf = (branches: readonly Branch[], depth: number): (readonly [Branch, UsageLine])[] =>
    branches.toSorted(compare).flatMap((branch) => {
      const { amounts, children } = branch;
      const share = loadOf(amounts) / totalLoad;
      const line = { depth, share, ...amounts, ...typicalCall(branch) };
      return [[branch, line] as const, ...linesOf(children, depth + 1)];
    });
  const last = top.filter(({ path }) => path === lastPath);
  const lines = linesOf(
    top.filter(({ path }) => path !== lastPath),
    0,
  );
  const largest = new Set(lines.toSorted(([a], [b]) => compare(a, b)).slice(0, limit));
  return [...lines.filter((line) => largest.has(line)), ...linesOf(last, 0)];
}
