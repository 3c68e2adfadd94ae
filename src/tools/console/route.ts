/** How a subject defines what the page may ask of it. Requests and responses are JSON. */
import * as v from "valibot";
import type { OpenCluster } from "./open-cluster.ts";

/** Bytes, as a string with one character for each. */
export const bytes = v.pipe(v.string(), v.regex(/^[^\u0100-\uffff]*$/, "must have one character for each byte"));
/** The id of a member or a lease. */
export const hexId = v.pipe(v.string(), v.regex(/^[0-9a-f]{1,16}$/, "must be 1 to 16 hexadecimal digits"));
export const integer = (least = 0, most = Number.MAX_SAFE_INTEGER) =>
  v.pipe(v.number(), v.safeInteger(), v.minValue(least), v.maxValue(most));

/** A request that cannot be carried out. The page shows the message, so it says what to do. */
export class Refusal extends Error {}

export interface Download {
  readonly name: string;
  readonly body: AsyncIterable<Uint8Array | string>;
  /** Returns what the user should know about the file. It is called when the file is complete. */
  readonly note?: () => string | undefined;
}

export interface Route<Kind extends string, Request, Result> {
  readonly kind: Kind;
  /** Validates the request. The signal is aborted when the page cancels the request or goes away. */
  readonly run: (cluster: OpenCluster, request: Request, signal: AbortSignal) => Result;
}

export type AnyRoute =
  | Route<"call", never, Promise<unknown>>
  | Route<"stream", never, AsyncIterable<unknown>>
  | Route<"download", never, Promise<Download>>;

type Shape<Fields extends v.ObjectEntries> = v.StrictObjectSchema<Fields, undefined>;

type Definer<Kind extends string, Base> = <Fields extends v.ObjectEntries, Result extends Base>(
  fields: Fields,
  run: (cluster: OpenCluster, request: v.InferOutput<Shape<Fields>>, signal: AbortSignal) => Result,
) => Route<Kind, v.InferInput<Shape<Fields>>, Result>;

function definer<Kind extends string, Base>(kind: Kind): Definer<Kind, Base> {
  return (fields, run) => {
    const shape = v.strictObject(fields);
    return { kind, run: (cluster, request, signal) => run(cluster, checked(shape, request), signal) };
  };
}

/** A request with one response. */
export const route = definer<"call", Promise<unknown>>("call");
/** Changes, or the progress of a job. The generator waits at `yield` while the page is behind. */
export const stream = definer<"stream", AsyncIterable<unknown>>("stream");
/** A file that the browser saves. It may be larger than the memory. */
export const download = definer<"download", Promise<Download>>("download");

export function checked<Schema extends v.GenericSchema>(schema: Schema, request: unknown): v.InferOutput<Schema> {
  const { success, output, issues } = v.safeParse(schema, request, { abortEarly: true });
  if (success) return output;
  throw new Refusal(`wrong request: ${v.getDotPath(issues[0]) ?? "message"}: ${issues[0].message.slice(0, 200)}`);
}
