/** Small parts of the Live and Permissions pages. */

import { useEffect, useRef, useState } from "preact/hooks";
import { afterPrefix, OPEN, type WireRange } from "../../../../connect/key-range.ts";
import { sizeText } from "../../../size-text.ts";
import type { Excerpt } from "../../live/excerpt.ts";
import { numberText } from "../keys/counts.ts";
import { href } from "../router.ts";
import { UserText } from "../user-text.tsx";

const TYPING_MS = 250;

/** A field that reports its text after a pause in the typing. */
export function Filter(props: {
  readonly label: string;
  readonly value: string;
  readonly onChange: (text: string) => void;
}) {
  const [typed, setTyped] = useState(props.value);
  const latest = useRef(props);
  latest.current = props;
  useEffect(() => setTyped(props.value), [props.value]);
  useEffect(() => {
    if (typed === latest.current.value) return undefined;
    const timer = setTimeout(() => latest.current.onChange(typed), TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  return (
    <label class="field filter">
      {props.label}
      <input
        type="search"
        class="mono"
        spellcheck={false}
        autocapitalize="off"
        value={typed}
        onInput={({ currentTarget }) => setTyped(currentTarget.value)}
      />
    </label>
  );
}

export function ExcerptText({ excerpt: { start, size } }: { readonly excerpt: Excerpt }) {
  return (
    <>
      <UserText bytes={start} most={start.length} />
      {start.length < size && <span class="muted">… {sizeText(size)}</span>}
    </>
  );
}

/** A key that is too long to be known leads to the keys that begin as it does. */
export function KeyLink({ excerpt: { start, size } }: { readonly excerpt: Excerpt }) {
  return (
    <a href={href("keys", start.length < size ? { prefix: start } : { key: start })}>
      <UserText bytes={start} most={200} plain />
    </a>
  );
}

export function RangeText({ range: { key, rangeEnd } }: { readonly range: WireRange }) {
  const first = <UserText bytes={key} />;
  const word = (text: string) => <span class="muted">{text}</span>;
  if (rangeEnd === "" || rangeEnd === `${key}\0`)
    return (
      <>
        {word("the key")} {first}
      </>
    );
  const isFromStart = key <= OPEN;
  if (rangeEnd === OPEN)
    return isFromStart ? (
      "all keys"
    ) : (
      <>
        {word("all from")} {first}
      </>
    );
  if (rangeEnd === afterPrefix(key))
    return (
      <>
        {word("the prefix")} {first}
      </>
    );
  return (
    <>
      {isFromStart ? (
        word("all")
      ) : (
        <>
          {word("from")} {first} {word("to")}
        </>
      )}{" "}
      {word("before")} <UserText bytes={rangeEnd} />
    </>
  );
}

interface PagerProps {
  readonly offset: number;
  readonly pageSize: number;
  readonly total: number;
  readonly onChange: (offset: number) => void;
}

export function Pager({ offset, pageSize, total, onChange }: PagerProps) {
  if (total <= pageSize) return null;
  const end = Math.min(total, offset + pageSize);
  return (
    <div class="actions">
      <span class="muted">
        {numberText(offset + 1)} to {numberText(end)} of {numberText(total)}
      </span>
      <button type="button" disabled={offset === 0} onClick={() => onChange(Math.max(0, offset - pageSize))}>
        Previous
      </button>
      <button type="button" disabled={end === total} onClick={() => onChange(end)}>
        Next
      </button>
    </div>
  );
}
