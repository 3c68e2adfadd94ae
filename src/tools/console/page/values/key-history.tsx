import { useEffect, useState } from "preact/hooks";
import { sizeText } from "../../../cli/terminal/size-text.ts";
import type { Format } from "../../values/formats.ts";
import type { KeyChange } from "../../values/history.ts";
import type { KeyState, Version } from "../../values/routes.ts";
import { Button, Select } from "../controls.tsx";
import { Await, ErrorNote } from "../feedback.tsx";
import { useCall } from "../hooks.ts";
import { Differences } from "./differences.tsx";
import { FormatChoice } from "./format-choice.tsx";
import { PastEnd, usePast } from "./past.tsx";
import { RestoreDialog } from "./restore.tsx";

export const TONES = { created: "ok", changed: "notice", deleted: "critical" } as const;

interface Props {
  readonly name: string;
  readonly state: KeyState;
  /** Begins a draft that turns `from` into `to`. Undefined while there is a draft. */
  readonly onRevert: ((from: Version, to: Version) => void) | undefined;
}

export function KeyHistory({ name, state, onRevert }: Props) {
  const pages = usePast("values.history", { key: name, from: 0, isThorough: false });
  const { value: loaded, reload } = pages.loaded;
  const [picked, setPicked] = useState<KeyChange>();
  const isBehind = loaded !== undefined && state.revision > (loaded[0]?.now ?? 0);
  // A reload would take the older pages away from a user who reads them.
  const isFollowing = loaded?.length === 1 && picked === undefined;
  useEffect(() => {
    if (isBehind && isFollowing) reload();
  }, [state, loaded]);
  const changes = loaded?.flatMap(({ items }) => items) ?? [];
  const change = picked ?? changes[0];
  const showNewest = (): void => {
    setPicked(undefined);
    reload();
  };
  return (
    <Await loaded={pages.loaded}>
      {() => (
        <div class="row value-history">
          <div class="stack">
            {isBehind && !isFollowing && <Button label="Show newer changes" class="small" onClick={showNewest} />}
            <ol aria-label="Changes of the key">
              {changes.map((each) => (
                <li key={each.revision}>
                  <button
                    type="button"
                    aria-pressed={each.revision === change?.revision}
                    onClick={() => setPicked(each)}
                  >
                    <span>
                      <span class="sr-only">Revision </span>
                      {each.revision}
                    </span>{" "}
                    <span class={`badge ${TONES[each.kind]}`}>{each.kind}</span>{" "}
                    <span class="muted">{each.kind !== "deleted" && sizeText(each.bytes)}</span>
                  </button>
                </li>
              ))}
            </ol>
            <PastEnd pages={pages} />
          </div>
          {change === undefined ? (
            <p class="empty">No change of this key was found.</p>
          ) : (
            <Comparison
              key={change.revision}
              compacted={loaded?.at(-1)?.compacted ?? 0}
              {...{ name, state, onRevert, change, changes }}
            />
          )}
        </div>
      )}
    </Await>
  );
}

interface ComparisonProps extends Props {
  readonly change: KeyChange;
  readonly changes: readonly KeyChange[];
  readonly compacted: number;
}

function Comparison({ name, state, onRevert, change, changes, compacted }: ComparisonProps) {
  const hasPrevious = change.revision > compacted;
  /** A revision. 0 compares with the state before the change. */
  const [other, setOther] = useState(0);
  const [format, setFormat] = useState<Format>();
  const [dialog, setDialog] = useState<{ readonly title: string; readonly to: number; readonly state: KeyState }>();
  const compared = changes.find(({ revision }) => revision === other);
  const otherAt = compared?.readAt ?? (hasPrevious ? change.revision - 1 : 0);
  const own = useCall("values.at", { key: name, revision: change.readAt });
  const second = useCall("values.at", otherAt > 0 ? { key: name, revision: otherAt } : undefined);
  const [mine, theirs] = [own.value?.version, second.value?.version];
  const isLoaded = own.value !== undefined && (otherAt === 0 || second.value !== undefined);
  const [before, after] = other > change.revision ? [mine, theirs] : [theirs, mine];
  const shownFormat = format ?? (mine ?? theirs)?.format ?? "text";
  const isLatest = state.version ? state.version.modRevision === change.revision : change.kind === "deleted";
  const open = (title: string, to: number) => setDialog({ title, to, state });
  const hasNewOwner = state.version?.lease !== undefined && state.version.lease !== theirs?.lease;
  // Later changes stay, so the undo of an older change is a merge.
  const revert = hasNewOwner
    ? undefined
    : onRevert && state.version && mine && theirs && (() => onRevert(mine, theirs));
  const undo = isLatest ? () => open(`Undo revision ${change.revision}`, change.revision - 1) : revert;
  const label =
    other > change.revision ? `From revision ${change.revision} to` : `Revision ${change.revision} compared with`;
  const others = changes.map(({ revision }) => revision).filter((revision) => revision !== change.revision);
  const first = hasPrevious ? "the one before" : "nothing";
  const options = [0, ...others].map((at) => [String(at), at === 0 ? first : `revision ${at}`] as const);
  return (
    <div class="stack">
      <Select
        label={label}
        inline
        options={options}
        value={String(other)}
        onChoice={(text) => setOther(Number(text))}
      />
      <ErrorNote error={own.error ?? second.error} />
      {isLoaded && <Differences before={before?.value} after={after?.value} format={shownFormat} />}
      <div class="actions">
        <FormatChoice format={shownFormat} onChoice={setFormat} />
        <span class="value-hint" />
        {hasPrevious && other === 0 && undo && <Button label="Undo this change…" onClick={undo} />}
        {!isLatest && change.kind !== "deleted" && (
          <Button
            label="Restore this version…"
            onClick={() => open(`Restore revision ${change.revision}`, change.readAt)}
          />
        )}
      </div>
      {dialog && <RestoreDialog name={name} {...dialog} onClose={() => setDialog(undefined)} />}
    </div>
  );
}
