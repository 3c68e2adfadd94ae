import { useMemo, useState } from "preact/hooks";
import type { Version } from "../../values/routes.ts";
import { Confirm } from "../dialog.tsx";
import { UserText } from "../user-text.tsx";
import { TextDifferences } from "./differences.tsx";
import { type Draft, setDraft } from "./drafts.ts";
import { type Conflict, mergeEdit } from "./merge.ts";

type Choice = "mine" | "theirs" | "both";

const chosen = ({ mine, theirs }: Conflict, choice: Choice | undefined): string =>
  choice === "mine" ? mine : choice === "both" ? theirs.replace(/[^\n,]$/, "$&\n") + mine : theirs;

interface Props {
  readonly draft: Draft;
  /** The other change. The dialog does not follow later ones. */
  readonly version: Version;
  readonly onClose: () => void;
}

/** Makes a draft of the user's change on top of another version. It writes nothing. */
export function MergeDialog({ draft, version, onClose }: Props) {
  const { value, modRevision } = version;
  const { format, layout, original, theirs, parts } = useMemo(() => mergeEdit(draft.base.value, draft, value), []);
  const [choices, setChoices] = useState<Readonly<Record<number, Choice>>>({});
  const conflicts = parts.flatMap((part, at) => (typeof part === "string" ? [] : [{ ...part, at }]));
  const isDecided = conflicts.every(({ at }) => at in choices);
  const text = parts.map((part, at) => (typeof part === "string" ? part : chosen(part, choices[at]))).join("");
  const base = { value, seen: modRevision, asOf: modRevision };
  const run = async () => setDraft({ ...draft, format, text, layout, base, failure: undefined });
  return (
    <Confirm
      title={`Merge with revision ${modRevision}`}
      action="Continue with this text"
      disabled={!isDecided}
      {...{ run, onClose }}
      wide
    >
      <p>
        {conflicts.length === 0
          ? "The changes do not overlap, so both are kept."
          : "The changes overlap. Choose what to keep."}{" "}
        Nothing is written until you save.
      </p>
      {conflicts.map((conflict, number) => (
        <fieldset key={conflict.at} class="value-conflict">
          <legend>
            Conflict {number + 1} of {conflicts.length}
          </legend>
          {(["mine", "theirs", "both"] as const).map((choice) => (
            <label key={choice}>
              <input
                type="radio"
                name={`conflict-${conflict.at}`}
                checked={choices[conflict.at] === choice}
                onChange={() => setChoices({ ...choices, [conflict.at]: choice })}
              />
              <strong>{{ mine: "Yours", theirs: "Theirs", both: "Both" }[choice]}</strong>
              <span>
                {choice !== "both" && conflict[choice] !== "" ? (
                  <UserText text={conflict[choice].replace(/\n$/, "")} most={2_000} lines />
                ) : (
                  <span class="muted">{choice === "both" ? "theirs, then yours" : "nothing"}</span>
                )}
              </span>
            </label>
          ))}
        </fieldset>
      ))}
      <h3>What has changed meanwhile</h3>
      <TextDifferences before={original} after={theirs} />
      {isDecided && <h3>What your save will change in revision {modRevision}</h3>}
      {isDecided && <TextDifferences before={theirs} after={text} />}
    </Confirm>
  );
}
