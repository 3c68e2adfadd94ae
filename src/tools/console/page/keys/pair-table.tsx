import type { ListedPair } from "../../keys/first-pairs.ts";
import { Await } from "../feedback.tsx";
import { useCall } from "../hooks.ts";
import { ExcerptText, KeyLink } from "../key-text.tsx";
import { type Column, Table } from "../table.tsx";

const EVERY_MS = 3_000;

const COLUMNS: readonly Column<ListedPair>[] = [
  { title: "Key", cell: ({ key }) => <KeyLink start={key} /> },
  { title: "Value", cell: valueCell },
];

function valueCell({ value }: ListedPair) {
  if (value === undefined) return <span class="muted">Select the key to load its value.</span>;
  return value.size === 0 ? <span class="muted">empty</span> : <ExcerptText {...value} />;
}

/** The first keys of a prefix with their values. */
export function PairTable({ prefix }: { readonly prefix: string }) {
  const loaded = useCall("keys.firstPairs", { prefix }, { everyMs: EVERY_MS });
  return (
    <Await loaded={loaded}>
      {({ pairs, isAll }) => (
        <div class="key-pairs">
          <Table
            label="Keys and values"
            columns={COLUMNS}
            rows={pairs}
            keyOf={({ key }) => key}
            empty={isAll ? "There are no keys here that you may read." : "No key is found so far."}
          />
          {!isAll && pairs.length > 0 && (
            <p class="muted">These are the first keys. Use the tree or the search to find others.</p>
          )}
        </div>
      )}
    </Await>
  );
}
