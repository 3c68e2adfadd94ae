/** Long lists: their filter, their pages, and their end. */
import type { ComponentChildren, HTMLAttributes } from "preact";
import { useEffect, useState } from "preact/hooks";
import { numberText } from "../../cli/terminal/count-text.ts";
import { Button, TextField } from "./controls.tsx";
import { useDebounce } from "./hooks.ts";
import { setParams, usePlace } from "./router.ts";

/** A field for the parameter `name` of the address. A change also removes the parameter `resets`. */
export function Filter({ label, name, resets = "offset" }: Record<"label" | "name", string> & { resets?: string }) {
  const value = usePlace().params[name] ?? "";
  const [typed, setTyped] = useState(value);
  useEffect(() => setTyped(value), [value]);
  useDebounce(typed, () => typed !== value && setParams({ [name]: typed, [resets]: "" }));
  return <TextField caption={label} layout="field filter" type="search" class="mono" value={typed} onText={setTyped} />;
}

/** Sets the parameter `offset` of the address. */
export function Pager({ offset, pageSize, total }: Record<"offset" | "pageSize" | "total", number>) {
  if (total <= pageSize) return null;
  const end = Math.min(total, offset + pageSize);
  const turn = (to: number): void => setParams({ offset: String(to) }, { replace: false });
  return (
    <div class="actions">
      <span class="muted">
        {numberText(offset + 1)} to {numberText(end)} of {numberText(total)}
      </span>
      <Button label="Previous" disabled={offset === 0} onClick={() => turn(Math.max(0, offset - pageSize))} />
      <Button label="Next" disabled={end === total} onClick={() => turn(end)} />
    </div>
  );
}

interface ListProps<Item> extends Omit<HTMLAttributes<HTMLUListElement>, "children"> {
  readonly items: readonly Item[];
  readonly show: (item: Item) => ComponentChildren;
  readonly most?: number;
  /** Including the items that the page has not received. */
  readonly total?: number;
}

/** Shows the first items, and the number of the others. */
export function List<Item>({ items, show, most = 100, total = items.length, ...attributes }: ListProps<Item>) {
  const shown = items.slice(0, most);
  return (
    <ul {...attributes}>
      {shown.map((item) => (
        <li>{show(item)}</li>
      ))}
      {total > shown.length && <li class="muted">and {numberText(total - shown.length)} more</li>}
    </ul>
  );
}
