import "./keys.css";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { bytesOf } from "../../../cli/terminal/text.ts";
import type { Overview } from "../../keys/key-index.ts";
import { Button, TextField } from "../controls.tsx";
import { href, setParams, usePlace } from "../router.ts";
import { UserText } from "../user-text.tsx";
import { KeyView } from "../values/key-view.tsx";
import { PrefixUndo, UnsavedNotes } from "../values/prefix-undo.tsx";
import { DeletePrefix } from "./delete-dialog.tsx";
import { ImportKeys } from "./import-dialog.tsx";
import { KeyTree, SearchResults } from "./key-browser.tsx";
import { CreateKey, ExportKeys } from "./key-dialogs.tsx";
import { PairTable } from "./pair-table.tsx";
import { useSeparator } from "./separator.ts";

const DIALOGS = { create: CreateKey, import: ImportKeys, export: ExportKeys, delete: DeletePrefix };

/** With more keys, reading the history can delay other clients, so the user has to ask for it. */
const FEW_KEYS = 10_000;

export function KeysPage() {
  const { params } = usePlace();
  const { key, search = "" } = params;
  const [separator, setSeparator] = useSeparator();
  const separatorBytes = bytesOf(separator);
  const prefix = key === undefined ? (params.prefix ?? "") : folderOf(key, separatorBytes);
  const [dialog, setDialog] = useState<keyof typeof DIALOGS>();
  const OpenDialog = dialog && DIALOGS[dialog];
  // A dialog may have changed keys, so the recent changes are read again.
  const [closedDialogs, setClosedDialogs] = useState(0);
  const close = (): void => {
    setDialog(undefined);
    setClosedDialogs(closedDialogs + 1);
  };

  const [past, setPast] = useState<"counting" | "offered" | "asked" | "followed">();
  const onOverview = ({ state, knownKeys }: Overview): void => {
    const next = knownKeys > FEW_KEYS ? "offered" : state === "complete" ? "followed" : "counting";
    setPast((last = "counting") => (last === "counting" ? next : last));
  };
  // If the names cannot be read, the table would only repeat the error of the tree.
  const hasOverview = past !== undefined;

  // On a phone, the key takes the place of the tree.
  const [list, detail] = [useRef<HTMLElement>(null), useRef<HTMLElement>(null)];
  useLayoutEffect(() => {
    if (list.current?.offsetParent === null) detail.current?.focus();
  }, [key]);
  const showPast = (): void => {
    setPast("asked");
    detail.current?.focus();
  };

  return (
    <div class={key === undefined ? "keys-page" : "keys-page has-key"}>
      <section ref={list} class="card stack key-finder" aria-label="Find a key">
        <div class="row">
          <TextField
            type="search"
            class="grow"
            aria-label="Search all keys"
            placeholder="Search all keys"
            value={search}
            maxLength={250}
            onText={(text) => setParams({ search: text })}
          />
          <TextField
            caption="Separator"
            layout="row muted"
            class="mono separator"
            value={separator}
            maxLength={8}
            placeholder="none"
            onText={setSeparator}
          />
        </div>
        {search === "" ? (
          <KeyTree key={separator} separator={separatorBytes} onOverview={onOverview} />
        ) : (
          <SearchResults search={search} onOverview={onOverview} />
        )}
        <div class="row">
          <Button label="New key" class="primary" onClick={() => setDialog("create")} />
          <Button label="Import" onClick={() => setDialog("import")} />
        </div>
      </section>
      <section ref={detail} class="card stack" aria-label={key === undefined ? "Prefix" : "Key"} tabIndex={-1}>
        {key === undefined ? (
          <>
            <div class="row">
              <h2 class="grow key-title">{prefix === "" ? "All keys" : <UserText bytes={prefix} />}</h2>
              <Button label="Export" onClick={() => setDialog("export")} />
              {prefix !== "" && <Button label="Delete prefix" onClick={() => setDialog("delete")} />}
            </div>
            <UnsavedNotes />
            {hasOverview && <PairTable key={closedDialogs} prefix={prefix} />}
            {(past === "asked" || past === "followed") && (
              <PrefixUndo key={`${closedDialogs} ${prefix}`} prefix={prefix} mayFollow={past === "followed"} />
            )}
            {(past === "offered" || past === "counting") && (
              <p>
                <Button label="Show deleted keys and recent changes" onClick={showPast} />
              </p>
            )}
          </>
        ) : (
          <>
            <a class="key-back" href={href("keys", { search: params.search, prefix })}>
              ← Back to the keys
            </a>
            <KeyView name={key} />
          </>
        )}
      </section>
      {OpenDialog && <OpenDialog prefix={prefix} onClose={close} />}
    </div>
  );
}

function folderOf(key: string, separator: string): string {
  const at = separator === "" ? -1 : key.lastIndexOf(separator);
  return at < 0 ? "" : key.slice(0, at + separator.length);
}
