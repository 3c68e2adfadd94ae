/** Keys, ranges and the beginnings of values. */

import { afterPrefix, OPEN, type WireRange } from "../../../client/key-range.ts";
import { sizeText } from "../../cli/terminal/size-text.ts";
import type { Excerpt } from "../live/excerpt.ts";
import { href } from "./router.ts";
import { UserText } from "./user-text.tsx";

export function ExcerptText({ start, size }: Excerpt) {
  return (
    <>
      <UserText bytes={start} most={start.length} />
      {start.length < size && <span class="muted">… {sizeText(size)}</span>}
    </>
  );
}

/** If `start` is not the whole key, the link leads to the keys with that prefix. */
export function KeyLink({ start, size = 0 }: { readonly start: string; readonly size?: number }) {
  return (
    <a href={href("keys", start.length < size ? { prefix: start } : { key: start })}>
      <UserText bytes={start} plain />
    </a>
  );
}

export function RangeText({ range: { key, rangeEnd } }: { readonly range: WireRange }) {
  const phrase = (words: string, bytes: string) => (
    <>
      <span class="muted">{words}</span> <UserText bytes={bytes} />
    </>
  );
  if (rangeEnd === "" || rangeEnd === `${key}\0`) return phrase("the key", key);
  if (rangeEnd === OPEN) return key <= OPEN ? "all keys" : phrase("all from", key);
  if (rangeEnd === afterPrefix(key)) return phrase("the prefix", key);
  if (key <= OPEN) return phrase("all before", rangeEnd);
  return (
    <>
      {phrase("from", key)} {phrase("to before", rangeEnd)}
    </>
  );
}
