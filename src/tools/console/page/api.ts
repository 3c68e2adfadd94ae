/** Typed requests to the routes of the command, for the current cluster. They reject with a CallError. */
import type { DownloadProgress } from "../downloads.ts";
import type { routes } from "../routes.ts";
import { exchange } from "./link.ts";

type Routes = typeof routes;
type Entry = {
  [S in keyof Routes]: { [R in keyof Routes[S] & string]: { name: `${S}.${R}`; route: Routes[S][R] } }[keyof Routes[S] &
    string];
}[keyof Routes];
type RouteOf<Name> = Extract<Entry, { name: Name }>["route"];
type ResultOf<Name> = RouteOf<Name> extends { run: (...args: never[]) => infer Result } ? Result : never;

export type NameOf<Kind> = Extract<Entry, { route: { kind: Kind } }>["name"];
export type RequestOf<Name> =
  RouteOf<Name> extends { run: (cluster: never, request: infer R, signal: never) => unknown } ? R : never;
export type ResponseOf<Name> = Awaited<ResultOf<Name>>;
export type ItemOf<Name> = ResultOf<Name> extends AsyncIterable<infer Item> ? Item : never;

export async function call<Name extends NameOf<"call">>(
  name: Name,
  request: RequestOf<Name>,
  signal?: AbortSignal,
): Promise<ResponseOf<Name>> {
  return (await exchange(name, request, signal).next()).value as ResponseOf<Name>;
}

/** The command stops the stream when the loop is left, or the signal is aborted. */
export function items<Name extends NameOf<"stream">>(
  name: Name,
  request: RequestOf<Name>,
  signal?: AbortSignal,
): AsyncIterable<ItemOf<Name>> {
  return exchange(name, request, signal) as AsyncIterable<ItemOf<Name>>;
}

/** Lets the browser save a file. Resolves with its size when it is complete. */
export async function save<Name extends NameOf<"download">>(
  name: Name,
  request: RequestOf<Name>,
  signal?: AbortSignal,
  onBytes?: (bytes: number, note?: string) => void,
): Promise<number> {
  const reports = exchange(name, request, signal);
  for (;;) {
    const { done, value } = await reports.next();
    if (done) return value as number;
    const { path, bytes, note } = value as DownloadProgress;
    if (path === undefined) onBytes?.(bytes, note);
    else Object.assign(document.createElement("a"), { href: path, download: "" }).click();
  }
}

/** The content security policy allows only styles with this value. CodeMirror needs it as `EditorView.cspNonce`. */
export const NONCE = document.querySelector("script")?.nonce ?? "";
