/** The tree and the results of a search. The command pages both, and sends them again when they change. */
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { keysText, numberText } from "../../../cli/terminal/count-text.ts";
import { bytesOf } from "../../../cli/terminal/text.ts";
import type { Overview } from "../../keys/key-index.ts";
import type { Listing } from "../../keys/listing.ts";
import { ErrorNote } from "../feedback.tsx";
import { type Loaded, useStream } from "../hooks.ts";
import { href, navigate, usePlace } from "../router.ts";
import { UserText } from "../user-text.tsx";
import { KeyRows, type Row } from "./key-rows.tsx";

/** Where each page before the shown one ends. */
type Trail = readonly string[];
type OpenFolders = ReadonlyMap<string, Trail>;

const MOST_OPEN = 64;
const SMALL_TREE_KEYS = 30;

interface Props {
  readonly onOverview: (overview: Overview) => void;
}

export function KeyTree({ separator, onOverview }: Props & { readonly separator: string }) {
  const { key, prefix: chosen } = usePlace().params;
  const target = key ?? chosen ?? "";
  const [open, setOpen] = useState(() => opened(new Map([["", []]]), foldersAbove(target, separator)));
  useEffect(() => setOpen((last) => opened(last, foldersAbove(target, separator))), [target]);
  const views = [...open].map(([prefix, trail]) => ({ prefix, from: trail.at(-1) ?? "" }));
  const loaded = useStream("keys.tree", { separator, views }, onOverview);
  // The old rows stay until the new ones have come, so that the focus and the scroll position stay.
  const shown = useRef<{ overview?: Overview; listings?: ReadonlyMap<string, Listing | undefined> }>({});
  const { value } = loaded;
  if (value !== undefined) {
    shown.current = { overview: value, listings: new Map(views.map(({ prefix }, at) => [prefix, value.listings[at]])) };
  }
  const { overview, listings } = shown.current;

  // A folder opens by itself if it is alone or the tree is small. It does so only once, so that the user can close it.
  const offered = useRef(new Set<string>());
  useEffect(() => {
    const isSmall = value?.state === "complete" && value.knownKeys <= SMALL_TREE_KEYS;
    for (const { entries, count } of value?.listings ?? []) {
      for (const entry of entries) {
        if (entry.count === undefined || offered.current.has(entry.key)) continue;
        if (!isSmall && entry.count !== count) continue;
        offered.current.add(entry.key);
        setOpen((last) => (isSmall && last.size >= MOST_OPEN ? last : opened(last, [entry.key])));
      }
    }
  }, [value]);

  const rowsOf = (prefix: string, level: number): Row[] => {
    const [trail, listing] = [open.get(prefix), listings?.get(prefix)];
    if (trail === undefined || listing === undefined) return [];
    const rows = listing.entries.flatMap((entry): Row[] => {
      const name = entry.key.slice(prefix.length) || entry.key;
      if (entry.count === undefined) return [keyRow(entry.key, name, level, key)];
      const isOpen = open.has(entry.key);
      const isSelected = key === undefined && entry.key === chosen;
      const change = (opens: boolean): void => setOpen((last) => (opens ? opened : closed)(last, [entry.key]));
      const folder: Row = {
        ...{ id: `folder ${entry.key}`, kind: "folder", level, name, isOpen, isSelected, setOpen: change },
        count: `${numberText(entry.count)}${overview?.state === "complete" ? "" : "+"}`,
        activate() {
          change(!isOpen);
          if (!isSelected) navigate("keys", { prefix: entry.key });
        },
      };
      return [folder, ...rowsOf(entry.key, level + 1)];
    });
    const turn = (next: Trail): void => setOpen((last) => new Map(last).set(prefix, next));
    return withPages(rows, { prefix, level, trail, next: listing.next, turn });
  };

  const total = overview && keysText(overview.knownKeys);
  return (
    <Results loaded={loaded} overview={overview} label="Keys" rows={rowsOf("", 1)} empty="There are no keys yet.">
      {overview?.state === "complete" ? (
        <a href={href("keys")}>{total} in all</a>
      ) : overview?.state === "loading" ? (
        `Still counting: ${total} so far.`
      ) : (
        `The console keeps only ${total} in memory. Every folder opens, but its count may be too low.`
      )}
    </Results>
  );
}

export function SearchResults({ search, onOverview }: Props & { readonly search: string }) {
  const { key } = usePlace().params;
  const text = bytesOf(search);
  const [paged, setPaged] = useState<{ text: string; trail: Trail }>({ text, trail: [] });
  const trail = paged.text === text ? paged.trail : [];
  const loaded = useStream("keys.search", { text, from: trail.at(-1) ?? "" }, onOverview);
  const shown = useRef<Overview | undefined>(undefined);
  shown.current = loaded.value ?? shown.current;
  const { entries = [], count = 0, next } = shown.current?.listings[0] ?? {};
  const found = entries.map((entry) => keyRow(entry.key, entry.key, 1, key, search));
  const rows = withPages(found, { prefix: "", level: 1, trail, next, turn: (trail) => setPaged({ text, trail }) });
  const { state, knownKeys = 0 } = shown.current ?? {};
  const result = state === "loading" ? "Still searching." : `${keysText(count)} found.`;
  const empty =
    state === "complete"
      ? "No key contains this text. Deleted keys have a list of their own."
      : "No key is found so far.";
  return (
    <Results loaded={loaded} overview={shown.current} label="Found keys" rows={rows} empty={empty}>
      <span role="status">{loaded.value === undefined ? "Searching…" : result}</span>{" "}
      {state === "loading" && `${numberText(count)} found in ${keysText(knownKeys)} so far. `}
      {state === "full" && `Only ${keysText(knownKeys)} are in memory. Others are found only by their beginning. `}
      <a href={href("keys", { search, prefix: text })}>Use as prefix</a>
    </Results>
  );
}

interface ResultsProps {
  readonly loaded: Loaded<Overview>;
  readonly overview: Overview | undefined;
  readonly label: string;
  readonly rows: readonly Row[];
  readonly empty: string;
  /** The summary. */
  readonly children: ComponentChildren;
}

function Results({ loaded, overview, label, rows, empty, children }: ResultsProps) {
  if (loaded.error !== undefined) return <ErrorNote error={loaded.error} retry={loaded.reload} />;
  if (overview === undefined) return <p class="loading">Loading…</p>;
  return (
    <>
      {overview.problem !== undefined && (
        <p class="note warning" role="alert">
          The list may be out of date: <UserText text={overview.problem} />. It continues when the cluster answers.
        </p>
      )}
      {rows.length > 0 ? (
        <KeyRows label={label} rows={rows} />
      ) : (
        <p class="empty">{overview.knownKeys === 0 && overview.state === "loading" ? "Loading…" : empty}</p>
      )}
      <p class="key-summary">
        {children} {overview.isRestricted && <span class="badge">only those that you may read</span>}
      </p>
    </>
  );
}

function keyRow(key: string, name: string, level: number, selected: string | undefined, search?: string): Row {
  const activate = (): void => navigate("keys", { search, key });
  return { id: `key ${key}`, kind: "key", level, name, isSelected: key === selected, activate };
}

interface Paging {
  readonly prefix: string;
  readonly level: number;
  readonly trail: Trail;
  readonly next: string | undefined;
  readonly turn: (trail: Trail) => void;
}

function withPages(rows: readonly Row[], { prefix, level, trail, next, turn }: Paging): Row[] {
  const link = (name: string, to: Trail): Row[] => [
    { id: `${name} ${prefix}`, kind: "page", level, name: `${name} page (${to.length + 1})`, activate: () => turn(to) },
  ];
  return [
    ...(trail.length > 0 ? link("Previous", trail.slice(0, -1)) : []),
    ...rows,
    ...(next === undefined || next === trail.at(-1) ? [] : link("Next", [...trail, next])),
  ];
}

function foldersAbove(key: string, separator: string): string[] {
  if (separator === "") return [];
  const parts = key.slice(0, -1).split(separator, MOST_OPEN).slice(0, -1);
  return parts.map((_, at) => parts.slice(0, at + 1).join(separator) + separator);
}

/** Beyond the limit, the folders close that were opened first. */
function opened(open: OpenFolders, folders: readonly string[]): OpenFolders {
  const result = new Map(open);
  for (const folder of folders) if (!result.has(folder)) result.set(folder, []);
  const closable = [...result.keys()].filter((prefix) => !folders.at(-1)?.startsWith(prefix));
  for (const prefix of [...closable, ...folders].slice(0, Math.max(0, result.size - MOST_OPEN))) result.delete(prefix);
  return result;
}

const closed = (open: OpenFolders, folders: readonly string[]): OpenFolders =>
  new Map([...open].filter(([prefix]) => !folders.some((folder) => prefix.startsWith(folder))));
