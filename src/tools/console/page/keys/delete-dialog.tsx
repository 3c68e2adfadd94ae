import { useState } from "preact/hooks";
import { keysText, numberText } from "../../../cli/terminal/count-text.ts";
import { bytesOf } from "../../../cli/terminal/text.ts";
import type { Overview } from "../../keys/key-index.ts";
import type { Entry, Listing } from "../../keys/listing.ts";
import { announce } from "../announce.tsx";
import { items } from "../api.ts";
import { Confirm } from "../dialog.tsx";
import { Await } from "../feedback.tsx";
import { useCall, useStream, type Work } from "../hooks.ts";
import { UserText } from "../user-text.tsx";
import { useSeparator } from "./separator.ts";

/** Deletes a folder. The prefix `/shop` also matches `/shop2/`, which is deleted only if the user chooses that. */
export function DeletePrefix({ prefix: given, onClose }: { readonly prefix: string; readonly onClose: () => void }) {
  const separator = bytesOf(useSeparator()[0]);
  const folder = given.endsWith(separator) ? given : given + separator;
  const [prefix, setPrefix] = useState(folder);
  const counted = useCall("keys.count", { prefix });
  const named = useStream("keys.tree", { separator, views: [{ prefix, from: "" }] });
  const { count: announced = 0, revision = 0 } = counted.value ?? {};
  const run: Work = async (signal, report) => {
    try {
      let [deleted, kept] = [0, 0];
      for await ({ deleted, kept } of items("keys.deletePrefix", { prefix, revision }, signal)) {
        report({ label: `${numberText(deleted)} of ${keysText(announced)}`, done: deleted, total: announced });
      }
      const rest = kept === 0 ? "" : ` Kept ${keysText(kept)} that others wrote after the count.`;
      announce(`Deleted ${keysText(deleted)}.${rest}`);
    } catch (error) {
      counted.reload();
      throw error;
    }
  };
  const choice = (value: string, text: string) => (
    <label>
      <input type="radio" name="scope" checked={prefix === value} onChange={() => setPrefix(value)} /> {text}{" "}
      <UserText bytes={value} />
    </label>
  );
  const action = announced === 0 ? "Delete" : `Delete ${keysText(announced)}`;
  const disabled = announced === 0 || !named.value?.listings[0]?.entries.length;
  return (
    <Confirm title="Delete a prefix" danger {...{ action, disabled, run, onClose }}>
      {folder !== given && choice(folder, "Only the folder")}
      {folder !== given && choice(given, "All keys and folders that begin with")}
      <Await loaded={counted}>
        {({ count }) => (
          <>
            <p role="status">
              <UserText bytes={prefix} /> has <strong>{keysText(count)}</strong>.{" "}
              {count > 0 &&
                "Keys that are created from now on stay. Deleted keys can be restored here until the history is compacted."}
            </p>
            {count > 0 && <Await loaded={named}>{(overview) => <Contents {...overview} />}</Await>}
          </>
        )}
      </Await>
    </Confirm>
  );
}

function Contents({ listings, state }: Overview) {
  const { entries, next } = listings[0] as Listing;
  const show = ({ key, count }: Entry) => (
    <li key={key}>
      <UserText bytes={key} />{" "}
      {count !== undefined && (
        <span class="muted">
          {state !== "complete" && "at least "}
          {keysText(count)}
        </span>
      )}
    </li>
  );
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the list.
    <ul class="value-steps" aria-label="Keys and folders to delete" tabIndex={0}>
      {entries.map(show)}
      {next !== undefined && <li class="muted">and more</li>}
    </ul>
  );
}
