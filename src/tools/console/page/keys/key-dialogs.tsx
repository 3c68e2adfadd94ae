/** Creating a key, and the export. */
import { useState } from "preact/hooks";
import { sizeText } from "../../../cli/terminal/size-text.ts";
import { bytesOf, piecesOf, textOf } from "../../../cli/terminal/text.ts";
import { announce } from "../announce.tsx";
import { call, save } from "../api.ts";
import { TextField, VERBATIM } from "../controls.tsx";
import { Confirm } from "../dialog.tsx";
import type { Work } from "../hooks.ts";
import { navigate } from "../router.ts";
import { UserText } from "../user-text.tsx";

interface Props {
  readonly prefix: string;
  readonly onClose: () => void;
}

export function CreateKey({ prefix, onClose }: Props) {
  // A field would change or hide some characters.
  const fixed = piecesOf(prefix).some(({ isEscape }) => isEscape) ? prefix : "";
  const [name, setName] = useState(textOf(prefix.slice(fixed.length)) ?? "");
  const [value, setValue] = useState("");
  const key = fixed + bytesOf(name);
  const after = (
    <span>
      Key, after <UserText bytes={fixed} plain />
    </span>
  );
  const run: Work = async (signal) => {
    await call("keys.create", { key, value: btoa(bytesOf(value)) }, signal);
    announce("The key is created.");
    navigate("keys", { key });
  };
  return (
    <Confirm title="New key" action="Create" disabled={key === ""} run={run} onClose={onClose}>
      <TextField caption={fixed === "" ? "Key" : after} class="mono" value={name} onText={setName} />
      <label class="field">
        Value
        <textarea class="mono" rows={6} {...VERBATIM} onInput={({ currentTarget }) => setValue(currentTarget.value)} />
      </label>
    </Confirm>
  );
}

const FORMATS = [
  { format: "yaml", about: "YAML, for reading, editing and importing, also below another prefix" },
  { format: "json", about: "JSON in base64, with revisions, for scripts and for importing" },
  { format: "csv", about: "CSV, for reading in a spreadsheet" },
] as const;

export function ExportKeys({ prefix, onClose }: Props) {
  const [chosen, setChosen] = useState<(typeof FORMATS)[number]["format"]>("yaml");
  const [withLeased, setWithLeased] = useState(false);
  const run: Work = async (signal, report) => {
    let note = "";
    const size = await save("keys.export", { prefix, format: chosen, withLeased }, signal, (bytes, text = "") => {
      note = text;
      report({ label: `Saved ${sizeText(bytes)}` });
    });
    announce(`Exported ${sizeText(size)}. ${note}`.trimEnd());
  };
  return (
    <Confirm title="Export keys" action="Export" run={run} onClose={onClose}>
      <p>
        The file has the keys that you may read{prefix !== "" && " and that begin with "}
        {prefix !== "" && <UserText bytes={prefix} />}, with their values at one revision.
      </p>
      {FORMATS.map(({ format, about }) => (
        <label key={format}>
          <input type="radio" name="format" checked={format === chosen} onChange={() => setChosen(format)} /> {about}
        </label>
      ))}
      <label>
        <input type="checkbox" checked={withLeased} onChange={() => setWithLeased(!withLeased)} /> Also export keys with
        a lease, such as locks and registrations
      </label>
    </Confirm>
  );
}
