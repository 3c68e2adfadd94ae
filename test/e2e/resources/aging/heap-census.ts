import { readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { must } from "../../../../raft/assert.ts";
import type { MemberProcess } from "../../../support/cluster.ts";
import { until } from "../../../support/until.ts";
import type { Site } from "./site.ts";

export interface Amount {
  count: number;
  bytes: number;
}

/** The live objects of a member's main thread: by their class, or else by their type in V8, such as `(string)`. */
export type Census = ReadonlyMap<string, Amount>;

/** The contents of all buffers, which are outside the heap. */
export const BUFFERS = "system / JSArrayBufferData";

/** The parts of V8's format that a census needs. `nodes` has one number for each field of each object. */
interface HeapSnapshot {
  readonly snapshot: { readonly meta: { readonly node_fields: string[]; readonly node_types: [string[]] } };
  readonly nodes: readonly number[];
  readonly strings: readonly string[];
}

/** These are internal to V8. They grow without a leak while it compiles functions. */
const COMPILER_TYPES = ["code", "object shape", "hidden"];

/** V8 collects all garbage before it writes a heap snapshot. */
export async function censusOf(site: Site, member: MemberProcess): Promise<Census> {
  const folder = site.heapFolder(member);
  process.kill(member.pid, "SIGUSR2");
  await until(`${member.name} begins a heap snapshot`, async () => (await readdir(folder)).length > 0, 300_000);
  // The member answers no request until the file is complete.
  await site.metrics(member);
  const file = join(folder, must((await readdir(folder))[0], "the heap snapshot"));
  const census = count(JSON.parse(await readFile(file, "utf8")));
  await rm(file);
  return census;
}

function count({ snapshot: { meta }, nodes, strings }: HeapSnapshot): Census {
  const census = new Map<string, Amount>();
  for (let at = 0; at < nodes.length; at += meta.node_fields.length) {
    const field = (name: string): number => must(nodes[at + meta.node_fields.indexOf(name)], name);
    const type = must(meta.node_types[0][field("type")], "a type");
    if (COMPILER_TYPES.includes(type)) continue;
    const kind = type === "object" || type === "native" ? must(strings[field("name")], "a name") : `(${type})`;
    const amount = census.get(kind) ?? { count: 0, bytes: 0 };
    amount.count++;
    amount.bytes += field("self_size");
    census.set(kind, amount);
  }
  return census;
}

/** Describes the kinds of objects that have grown most, one in each line. */
export function describeGrowth(before: Census, after: Census): string {
  const changes = Array.from(after, ([kind, { count, bytes }]) => ({
    kind,
    count: count - (before.get(kind)?.count ?? 0),
    bytes: bytes - (before.get(kind)?.bytes ?? 0),
  }));
  return changes
    .sort((a, b) => b.bytes - a.bytes)
    .slice(0, 8)
    .map(({ kind, count, bytes }) => `  ${kind}: ${bytes} more bytes, ${count} more objects`)
    .join("\n");
}
