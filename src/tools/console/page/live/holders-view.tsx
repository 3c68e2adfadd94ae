import { useEffect, useState } from "preact/hooks";
import { numberText } from "../../../cli/terminal/count-text.ts";
import { bytesOf } from "../../../cli/terminal/text.ts";
import type { LeaseRow, LeaseTime, LineRow } from "../../live/holders.ts";
import type { Held } from "../../live/routes.ts";
import { Await, Progress } from "../feedback.tsx";
import { type Loaded, useCall } from "../hooks.ts";
import { ExcerptText, KeyLink } from "../key-text.tsx";
import { Filter, Pager } from "../lists.tsx";
import { href, navigate, numberIn, usePlace } from "../router.ts";
import type { TableProps } from "../table.tsx";
import { type Column, Table } from "../table.tsx";

const REFRESH = { everyMs: 1_500 };

type Place = LineRow["places"][number];

const LOCK_COLUMNS: readonly Column<LineRow>[] = [
  {
    title: "Name",
    cell: ({ name, places }) => (
      <>
        <ExcerptText {...name} /> <span class="badge">{places[0]?.value.size ? "election" : "lock"}</span>
      </>
    ),
  },
  {
    title: "Held by",
    cell: ({ blocker, places: [first] }) =>
      blocker === undefined ? (
        first && <Candidate place={first} />
      ) : (
        <>
          <span class="badge warning">nobody</span> An older key is in the way: <KeyLink {...blocker} />
        </>
      ),
  },
  {
    title: "Waiting",
    cell: ({ blocker, places, placeCount }) => {
      const waiting = places.slice(blocker === undefined ? 1 : 0);
      if (waiting.length === 0) return <span class="muted">nobody</span>;
      return (
        <>
          <ol>
            {waiting.map((place) => (
              <li key={place.key.start}>
                <Candidate place={place} />
              </li>
            ))}
          </ol>
          <More count={placeCount - places.length} />
        </>
      );
    },
  },
];

const LEASE_COLUMNS: readonly Column<LeaseRow>[] = [
  { title: "Lease", cell: ({ lease }) => <code>{lease.id}</code> },
  { title: "Expires in", cell: ({ lease }) => <Countdown lease={lease} /> },
  {
    title: "Keys",
    cell: ({ keys, keyCount }) => (
      <>
        {keyCount === 0 && <span class="muted">none</span>}
        {keys.map(({ key, value }) => (
          <p key={key.start}>
            <KeyLink {...key} /> {value.size > 0 && <span class="muted">= </span>}
            <ExcerptText {...value} />
          </p>
        ))}
        <More count={keyCount - keys.length} />
      </>
    ),
  },
];

function useListRequest() {
  const { text = "", offset } = usePlace().params;
  return { text: bytesOf(text), offset: numberIn(offset) };
}

export function LocksView() {
  const request = useListRequest();
  const empty = request.text
    ? "No lock or election matches."
    : "No lock is held, and no election has a candidate. Leader keys with fixed names are under Leases.";
  const table = {
    label: "Locks and elections",
    columns: LOCK_COLUMNS,
    keyOf: ({ name }: LineRow) => name.start,
    empty,
  };
  return <HeldList loaded={useCall("live.locks", request, REFRESH)} filter="Name contains" {...table} />;
}

export function LeasesView() {
  const request = useListRequest();
  const empty = request.text ? "No lease matches." : "There are no leases.";
  const table = { label: "Leases", columns: LEASE_COLUMNS, keyOf: ({ lease }: LeaseRow) => lease.id, empty };
  return <HeldList loaded={useCall("live.leases", request, REFRESH)} filter="Key or lease contains" {...table} />;
}

interface ListProps<Row> extends Omit<TableProps<Row>, "rows"> {
  readonly loaded: Loaded<Held<Row>>;
  readonly filter: string;
}

function HeldList<Row>({ loaded, filter, ...table }: ListProps<Row>) {
  return (
    <>
      <div class="row toolbar">
        <Filter label={filter} name="text" />
      </div>
      <Await loaded={loaded}>
        {({ listing, scanned = 0, seesAll, isComplete }) => (
          <div class="stack holders">
            {loaded.error && <p class="note warning">This list is the last that could be read, and may be outdated.</p>}
            {!seesAll && (
              <p class="note notice">
                The user of this console may read only some keys. Other keys and their leases are not shown, nor are
                leases without keys.
              </p>
            )}
            {!isComplete && (
              <p class="note warning">
                The console cannot keep all keys with leases. Some are missing here, so the first in a line may not be
                the one that is shown.
              </p>
            )}
            {listing === undefined ? (
              <Progress
                label={`Looking for keys with leases: ${numberText(scanned)} keys read`}
                onCancel={() => navigate("live")}
              />
            ) : (
              <>
                <Table {...table} rows={listing.rows} />
                <Pager {...listing} />
              </>
            )}
          </div>
        )}
      </Await>
    </>
  );
}

function Candidate({ place: { value, lease } }: { readonly place: Place }) {
  return (
    <span class="candidate">
      {value.size > 0 && (
        <strong>
          <ExcerptText {...value} />
        </strong>
      )}
      <a href={href("live", { view: "leases", text: lease.id })}>
        lease <code>{lease.id}</code>
      </a>
      <Countdown lease={lease} />
    </span>
  );
}

function More({ count }: { readonly count: number }) {
  return count > 0 ? <p class="muted">and {numberText(count)} more</p> : null;
}

/** Counts down from the last answer of the cluster. */
function Countdown({ lease }: { readonly lease: LeaseTime }) {
  const [passed, setPassed] = useState({ lease, seconds: 0 });
  useEffect(() => {
    const since = Date.now();
    const timer = setInterval(() => setPassed({ lease, seconds: Math.round((Date.now() - since) / 1_000) }), 1_000);
    return () => clearInterval(timer);
  }, [lease]);
  if (lease.remainingSeconds < 0) return <span class="muted">ended</span>;
  const seconds = Math.max(0, lease.remainingSeconds - (passed.lease === lease ? passed.seconds : 0));
  return (
    <span class="countdown">
      <progress aria-hidden value={seconds} max={lease.grantedSeconds} />
      <span>
        {durationText(seconds)} <span class="muted">of {durationText(lease.grantedSeconds)}</span>
      </span>
    </span>
  );
}

function durationText(seconds: number): string {
  const both = (large: number, name: string, small: number, smallName: string): string => {
    const rest = Math.floor((seconds % large) / small);
    return `${Math.floor(seconds / large)} ${name}${rest > 0 ? ` ${rest} ${smallName}` : ""}`;
  };
  if (seconds >= 86_400) return both(86_400, "d", 3_600, "h");
  if (seconds >= 3_600) return both(3_600, "h", 60, "min");
  return seconds > 90 ? both(60, "min", 1, "s") : `${seconds} s`;
}
