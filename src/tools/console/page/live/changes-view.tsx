import { numberText } from "../../../cli/terminal/count-text.ts";
import { bytesOf } from "../../../cli/terminal/text.ts";
import { counted } from "../../../doctor/wording.ts";
import type { Change, ChangeKind, Notice } from "../../live/changes.ts";
import { announce } from "../announce.tsx";
import { clockText } from "../clock.ts";
import { Button, Select } from "../controls.tsx";
import { ErrorNote } from "../feedback.tsx";
import { ExcerptText, KeyLink, RangeText } from "../key-text.tsx";
import { Filter } from "../lists.tsx";
import { href, numberIn, setParams, usePlace } from "../router.ts";
import { type Column, Table } from "../table.tsx";
import { UserText } from "../user-text.tsx";
import { isWarning, MOST_ROWS, useChangeLog } from "./change-log.ts";

type Log = ReturnType<typeof useChangeLog>;

const TONES: Readonly<Record<ChangeKind, string>> = { create: "ok", put: "notice", delete: "critical" };

const KINDS = ["", ...Object.keys(TONES)].map((kind) => [kind, kind || "all"] as const);

const COLUMNS: readonly Column<Change>[] = [
  { title: "Revision", numeric: true, cell: ({ revision }) => revision },
  {
    title: "Seen",
    cell: ({ time }) => <span class="muted">{time === undefined ? "earlier" : clockText(time)}</span>,
  },
  { title: "Change", cell: ({ kind }) => <span class={`badge ${TONES[kind]}`}>{kind}</span> },
  { title: "Key", cell: ({ key }) => <KeyLink {...key} /> },
  { title: "Value", cell: ({ value }) => value.size > 0 && <ExcerptText {...value} /> },
];

export function ChangesView() {
  const { params } = usePlace();
  const { prefix = "", text = "" } = params;
  const kind = Object.hasOwn(TONES, params.kind ?? "") ? (params.kind as ChangeKind) : undefined;
  const part = numberIn(params.part);
  const log = useChangeLog({ prefix: bytesOf(prefix), text: bytesOf(text), kind, part });
  const isLive = log.mode === "live";
  const toggle = (): void => {
    (isLive ? log.pause : log.resume)();
    announce(isLive ? "Paused." : "Resumed.", { quiet: true });
  };
  const parts = log.last?.parts ?? [];
  return (
    <>
      <div class="row toolbar">
        <Filter label="Prefix" name="prefix" resets="part" />
        <Filter label="Key or value contains" name="text" />
        <Select label="Change" options={KINDS} value={kind ?? ""} onChoice={(chosen) => setParams({ kind: chosen })} />
        <Button label={isLive ? "Pause" : "Resume"} class={isLive ? "pause" : "pause primary"} onClick={toggle} />
        <Button label="Clear" onClick={log.clear} />
      </div>
      <ErrorNote error={log.error} retry={log.retry} />
      {parts.length > 0 && (
        <div class="note notice">
          <p>The user of this console may read only some of these keys. The page shows one range at a time:</p>
          <ul>
            {parts.map((range, at) => (
              <li key={range.key}>
                <RangeText range={range} />{" "}
                {at === (part < parts.length ? part : 0) ? (
                  <span class="badge ok">shown</span>
                ) : (
                  <a href={href("live", { ...params, part: String(at) })}>Show</a>
                )}
              </li>
            ))}
          </ul>
        </div>
      )}
      <div class="stack notices live-region" role="log" aria-label="Events of the cluster">
        {log.notices.map((notice) => (
          <p key={`${notice.kind} ${notice.time}`} class={isWarning(notice) ? "note warning" : "note notice"}>
            <span class="muted">{clockText(notice.time)}</span> <NoticeText notice={notice} />
          </p>
        ))}
      </div>
      {log.error === undefined && <Status log={log} />}
      <LeftOut log={log} />
      {(log.error === undefined || log.total > 0) && (
        <div class="changes">
          <Table
            label="Changes"
            columns={COLUMNS}
            rows={log.rows}
            keyOf={({ id }) => id}
            empty={isLive ? "Changes appear here as they happen." : "No changes."}
          />
        </div>
      )}
    </>
  );
}

function Status({ log }: { readonly log: Log }) {
  const { mode, last, position, start, total } = log;
  if (mode !== "paused" && last?.member === undefined) {
    return (
      <p class="row status">
        <span class="badge warning">Connecting</span>
        Waiting for a member with a leader.{position && ` The list continues after revision ${position.revision}.`}
      </p>
    );
  }
  const isBehind = (position?.revision ?? 0) < (last?.openedAt ?? 0);
  const [tone, state] = mode === "paused" ? ["", "Paused"] : isBehind ? ["notice", "Catching up"] : ["ok", "Live"];
  return (
    <p class="row status">
      <span class={`badge ${tone}`}>{state}</span>
      <span>
        {counted(total, "change")}
        {start && position && ` after revision ${start.revision}, up to ${position.revision}`}
        {isBehind && ` of ${last?.openedAt}`}.{" "}
        <span class="muted">
          {mode === "paused" ? (
            "Resume continues from there."
          ) : (
            <>
              From the member <UserText text={last?.member ?? ""} />.
            </>
          )}
        </span>
      </span>
      {mode !== "live" && isBehind && (
        <Button label={`Next ${MOST_ROWS}`} class="small" onClick={() => mode === "paused" && log.pageFrom(position)} />
      )}
    </p>
  );
}

function LeftOut({ log: { total, rows, start, resumed, pageFrom } }: { readonly log: Log }) {
  if (total === rows.length) return null;
  return (
    <p class="note row">
      <span class="grow">
        Only the newest {rows.length} are shown. Left out: {numberText(total - rows.length)}.
      </span>
      {resumed !== undefined && total - resumed.total > rows.length && (
        <Button label="Read from the pause" class="small" onClick={() => pageFrom(resumed.position)} />
      )}
      <Button label="Read from the first" class="small" onClick={() => pageFrom(start)} />
    </p>
  );
}

function NoticeText({ notice }: { readonly notice: Notice }) {
  switch (notice.kind) {
    case "moved":
      return (
        <>
          The member <UserText text={notice.from} /> {notice.hadNoLeader ? "had no leader" : "stopped sending changes"}.
          The list continues from <UserText text={notice.to} /> after revision {notice.revision}, without a gap.
        </>
      );
    case "elected":
      return (
        <>
          The cluster has elected a leader{notice.leader !== undefined && ": "}
          {notice.leader !== undefined && <UserText text={notice.leader} />}. No change is lost by that.
        </>
      );
    case "compacted":
      return `Changes may be missing: a compaction has removed the revisions ${notice.from} to ${notice.revision} before the page read them.`;
    case "rewound":
      return `The cluster has gone back from revision ${notice.from} to ${notice.revision}, as after a restore. Earlier changes in the list may be undone.`;
  }
}
