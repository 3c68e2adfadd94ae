import * as v from "valibot";
import { rpcs } from "../../../../proto/generated/services.ts";
import { keyText } from "../../../client/key-range.ts";
import { isDenied } from "../../../client/request-error.ts";
import { pause } from "../../../platform/abortable.ts";
import { isRequestError } from "../../cli/failure.ts";
import { ExportedKeys, jsonExport } from "../../cli/key-files/export-file.ts";
import { writePuts } from "../../cli/key-files/import-batch.ts";
import { yamlExport } from "../../cli/key-files/yaml-export.ts";
import { pagesOf } from "../../cli/key-space/range-reader.ts";
import { isSameRange, latestRevision, prefixRange, readableRanges } from "../../cli/key-space/readable.ts";
import { measureSpace } from "../../cli/key-space/space.ts";
import { keysText } from "../../cli/terminal/count-text.ts";
import { bytes, download, integer, Refusal, route, stream } from "../route.ts";
import { csvExport } from "./csv-export.ts";
import { deleteCounted } from "./delete-counted.ts";
import { firstPairs } from "./first-pairs.ts";
import { checkPuts } from "./import-check.ts";
import { KeyIndex, type Overview } from "./key-index.ts";

const SMALL_BYTES = 4_000_000;
const MOST_VIEWS = 64;
const MOST_PUTS = 128;
const SHORTEST_PAUSE_MS = 200;
const LONGEST_PAUSE_MS = 2_000;
/** A search reads all names, so it is repeated only after this many times its duration. */
const SEARCH_REST = 10;

const filled = v.pipe(bytes, v.nonEmpty("must not be empty"));
const short = (most: number) => v.pipe(bytes, v.maxLength(most, `must not be longer than ${most} bytes`));
const separator = short(32);
const put = {
  key: filled,
  value: v.pipe(
    v.string(),
    v.check((text) => text.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(text), "must be in base64"),
    v.transform((text): Uint8Array => Buffer.from(text, "base64")),
  ),
};
const batchOf = <Put extends v.GenericSchema<unknown, { key: string }>>(schema: Put) =>
  v.pipe(v.array(schema), v.minLength(1), v.maxLength(MOST_PUTS));

export const keyRoutes = {
  tree: stream(
    { separator, views: v.pipe(v.array(v.strictObject({ prefix: bytes, from: bytes })), v.maxLength(MOST_VIEWS)) },
    (cluster, { separator, views }, signal) =>
      changesOf(() => cluster.kept(KeyIndex).tree(separator, views, signal), 0, signal),
  ),

  search: stream({ text: v.pipe(short(1_000), v.nonEmpty()), from: bytes }, (cluster, { text, from }, signal) =>
    changesOf(() => cluster.kept(KeyIndex).search(text, from, signal), SEARCH_REST, signal),
  ),

  firstPairs: route({ prefix: bytes }, (cluster, { prefix }, signal) => firstPairs(cluster, prefix, signal)),

  /** Asks the cluster, not the index. Fails unless the user may read all of the prefix. */
  count: route({ prefix: bytes }, async ({ connection }, { prefix }, signal) => {
    const request = { ...prefixRange(prefix), countOnly: true };
    const { count, header } = await connection.call(rpcs.KVRange, request, { signal, isRepeatable: true });
    return { count, revision: header?.revision ?? 0 };
  }),

  /** `revision` is that of the count that the user has seen. */
  deletePrefix: stream({ prefix: filled, revision: integer(1) }, ({ connection }, { prefix, revision }, signal) =>
    deleteCounted(connection, prefixRange(prefix), revision, signal),
  ),

  create: route(put, async ({ connection }, pair, signal) => {
    const taken = await writePuts(connection, [{ ...pair, modRevision: 0 }], signal);
    if (taken.length > 0) throw new Refusal("This key exists already. Choose another name, or edit that key.");
  }),

  checkImport: route(
    { puts: batchOf(v.strictObject({ ...put, wasLeased: v.boolean() })), withLeased: v.boolean() },
    ({ connection }, { puts, withLeased }, signal) => checkPuts(connection, puts, signal, withLeased),
  ),

  import: route(
    { puts: batchOf(v.strictObject({ ...put, modRevision: integer() })) },
    ({ connection }, { puts }, signal) => writePuts(connection, puts, signal),
  ),

  export: download(
    { prefix: bytes, format: v.picklist(["yaml", "json", "csv"]), withLeased: v.optional(v.boolean(), false) },
    async (cluster, { prefix, format, withLeased }, signal) => {
      const ranges = await readableRanges(cluster, prefix, signal);
      const isPartial = !isSameRange(prefixRange(prefix), ranges[0]);
      // A file in YAML would look complete, and `apply --delete` would delete the other keys.
      if (isPartial && format === "yaml") {
        throw new Refusal(
          "You may read only a part of this prefix. Choose JSON, or a prefix that you may read in full.",
        );
      }
      const revision = await latestRevision(cluster.connection, ranges, { signal });
      const keys = new ExportedKeys(withLeased);
      const pages = keys.of(pagesOf(cluster.connection, ranges, { revision, signal }));
      const bodies = {
        yaml: () => yamlExport(pages, prefix),
        json: () => jsonExport(pages, revision, prefix, isPartial),
        csv: () => csvExport(pages),
      };
      return {
        name: `${["keys", ...(keyText(prefix).match(/\w+/g) ?? []), `rev${revision}`].join("-")}.${format}`,
        body: bodies[format](),
        note: () => {
          if (keys.skipped > 0) return `Skipped ${keysText(keys.skipped)} with a lease.`;
          return format === "yaml" ? keys.leaseWarning : undefined;
        },
      };
    },
  ),

  /** Whether the store is so small that the page may measure it without a request. False if the user may not read the size. */
  isSmall: route({}, async ({ connection }, _, signal) => {
    try {
      return (await connection.call(rpcs.MaintenanceStatus, {}, { signal, isRepeatable: true })).dbSize <= SMALL_BYTES;
    } catch (error) {
      if (isRequestError(error) && isDenied(error)) return false;
      throw error;
    }
  }),

  space: stream({ prefix: bytes, separator }, (cluster, request, signal) =>
    measureSpace(cluster, { ...request, rows: 20 }, signal),
  ),
};

/** Yields the overview, and again whenever it differs. */
async function* changesOf(read: () => Promise<Overview>, rest: number, signal: AbortSignal): AsyncGenerator<Overview> {
  for (let last = ""; ; ) {
    const startedAt = performance.now();
    const overview = await read();
    const tookMs = performance.now() - startedAt;
    const text = JSON.stringify(overview);
    if (text !== last) yield overview;
    last = text;
    await pause(Math.min(SHORTEST_PAUSE_MS + rest * tookMs, LONGEST_PAUSE_MS), signal);
  }
}
