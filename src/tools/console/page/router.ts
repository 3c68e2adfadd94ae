/** The place of the user is in the fragment, as in `#/keys?key=/a&cluster=test`, so that back, reload and links work. */
import { SharedValue, useShared } from "./shared-value.ts";

export type Params = Readonly<Record<string, string | undefined>>;

export interface Place {
  readonly cluster: string;
  readonly page: string;
  readonly params: Params;
}

/** The names of the open clusters. */
export const clusters: readonly [string, ...string[]] = JSON.parse(
  decodeURIComponent(document.body.dataset.clusters ?? ""),
);

function placeNow(): Place {
  const [, page, query] = /^#\/([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  const { cluster = clusters[0], ...params } = Object.fromEntries(new URLSearchParams(query));
  return { cluster, page: page || "health", params };
}

export const place = new SharedValue(placeNow());

function followAddress(): void {
  const next = placeNow();
  // Another cluster gets a new document, so that no draft and no running job can reach it.
  if (next.cluster === place.value.cluster) place.set(next);
  else location.reload();
}

// A dialog acts on the place at which it was opened, so the place never changes below it. The back button first does what Escape
// does. A dialog with running work then stays open to say how far the work has come, and the address returns to its place.
addEventListener("hashchange", () => {
  const dialog = document.querySelector("dialog");
  if (dialog === null) return followAddress();
  dialog.dispatchEvent(new Event("cancel"));
  // The dialog is removed by the next rendering.
  setTimeout(() => {
    if (dialog.isConnected) history.pushState(null, "", href(place.value.page, place.value.params));
    else followAddress();
  });
});

export const usePlace = (): Place => useShared(place);

/** Returns the target of a link within the current cluster. */
export function href(page: string, params: Params = {}, cluster = place.value.cluster): string {
  const given = Object.entries({ ...params, cluster: clusters.length > 1 ? cluster : undefined });
  const query = new URLSearchParams(given.filter((entry): entry is [string, string] => entry[1] !== undefined));
  return `#/${page}${query.size > 0 ? "?" : ""}${String(query).replaceAll("%2F", "/")}`;
}

/** Returns a parameter that is a whole number, or 0. */
export const numberIn = (text = ""): number => (/^\d{1,9}$/.test(text) ? Number(text) : 0);

/** Stays on the page. An empty text removes its parameter. */
export function setParams(changed: Params, options = { replace: true }): void {
  const params = Object.entries({ ...place.value.params, ...changed }).filter(([, text]) => text);
  navigate(place.value.page, Object.fromEntries(params), options);
}

/** With `replace`, the back button skips the current place, as it should for each letter of a search. */
export function navigate(page: string, params: Params = {}, { replace = false } = {}): void {
  history[replace ? "replaceState" : "pushState"](null, "", href(page, params));
  place.set(placeNow());
}
