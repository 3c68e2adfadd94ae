/** The rows of a tree, with the keyboard of ARIA's tree pattern. */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { UserText } from "../user-text.tsx";

export interface Row {
  /** Stays the same while the row is shown. */
  readonly id: string;
  readonly kind: "key" | "folder" | "page";
  readonly level: number;
  /** Bytes, or for a row that turns the page, text. */
  readonly name: string;
  readonly count?: string;
  readonly isOpen?: boolean;
  readonly isSelected?: boolean;
  readonly activate: () => void;
  readonly setOpen?: (isOpen: boolean) => void;
}

const PAGE_ROWS = 15;
const LONGEST_NAME = 200;

export function KeyRows({ label, rows }: { readonly label: string; readonly rows: readonly Row[] }) {
  const tree = useRef<HTMLDivElement>(null);
  const [currentId, setCurrentId] = useState<string>();
  /** The place of the last focus. If its row disappears, the row in its place gets the focus. */
  const place = useRef(0);
  const hadFocus = tree.current?.contains(document.activeElement) ?? false;
  const found = rows.findIndex((row) => (currentId === undefined ? row.isSelected : row.id === currentId));
  const current = found >= 0 ? found : Math.min(place.current, rows.length - 1);
  const focus = (at: number): void => (tree.current?.children[at] as HTMLElement | undefined)?.focus();
  useLayoutEffect(() => {
    if (hadFocus && !tree.current?.contains(document.activeElement)) focus(current);
  });

  const activate = (at: number): void => {
    const row = rows[at] as Row;
    row.activate();
    if (row.kind !== "page") return;
    // The new page is read from its top.
    const top = rows.findLastIndex(({ level }, before) => before < at && level < row.level) + 1;
    focus(top);
  };

  const onKeyDown = (event: KeyboardEvent, at: number): void => {
    const { isOpen, level, setOpen } = rows[at] as Row;
    const moves: Readonly<Record<string, () => void>> = {
      ArrowDown: () => focus(at + 1),
      ArrowUp: () => focus(at - 1),
      PageDown: () => focus(Math.min(at + PAGE_ROWS, rows.length - 1)),
      PageUp: () => focus(Math.max(at - PAGE_ROWS, 0)),
      Home: () => focus(0),
      End: () => focus(rows.length - 1),
      ArrowRight: () => (isOpen ? focus(at + 1) : setOpen?.(true)),
      ArrowLeft: () =>
        isOpen ? setOpen?.(false) : focus(rows.findLastIndex((row, before) => before < at && row.level < level)),
      Enter: () => activate(at),
      " ": () => activate(at),
    };
    const move = moves[event.key];
    if (move === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    move();
  };

  return (
    <div ref={tree} class="key-rows" role="tree" aria-label={label}>
      {rows.map(({ id, kind, level, name, count, isOpen, isSelected = false }, at) => (
        <div
          key={id}
          role="treeitem"
          class={`is-${kind}`}
          style={{ "--level": Math.min(level, 12) }}
          tabIndex={at === current ? 0 : -1}
          aria-level={level}
          aria-expanded={isOpen}
          aria-selected={isSelected}
          onFocus={() => {
            place.current = at;
            setCurrentId(id);
          }}
          onClick={() => activate(at)}
          onKeyDown={(event) => onKeyDown(event, at)}
        >
          <span class="grow">{kind === "page" ? name : <UserText bytes={name} most={LONGEST_NAME} plain />}</span>
          {count !== undefined && (
            <span class="key-count">
              {count}
              <span class="sr-only"> {count === "1" ? "key" : "keys"}</span>
            </span>
          )}
        </div>
      ))}
    </div>
  );
}
