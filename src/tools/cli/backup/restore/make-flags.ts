/** The flags of the commands that create the data directory of a member: `restore` and `import`. */
import { type Flag, flag } from "../../flags.ts";

/** The flags of `etcdutl snapshot restore` that a member has too, with the same defaults. */
export const newMemberFlags: readonly Flag[] = [
  flag("data-dir", "the data directory of the new member", "text"),
  flag("wal-dir", "where this member keeps its log (default: DATA-DIR/member/wal)", "text"),
  flag("name", "name of this member", "text", "default"),
  flag("initial-cluster", "all members of the new cluster: n1=url,n2=url", "text", "default=http://localhost:2380"),
  flag("initial-cluster-token", "must differ between clusters, so that their ids differ", "text", "etcd-cluster"),
  flag("initial-advertise-peer-urls", "peer URLs of this member", "text", "http://localhost:2380"),
];

export const makeFlags: readonly Flag[] = [
  ...newMemberFlags,
  flag("config-file", "the member's YAML file, for those of the flags above that are not given", "text"),
  flag(
    "bump-revision",
    "raise the latest revision by this number, and keep it with 0; auto works out the number",
    "text",
    "0",
  ),
  flag("mark-compacted", "compact up to the raised revision, so that clients notice; required with a number"),
];

export const flagIn = (word: string, flags: readonly Flag[]): Flag | undefined =>
  flags.find(({ name, alias }) => [name, alias ?? name].includes(/^--([^=]+)/.exec(word)?.[1] ?? ""));

/** Returns the positions of the words that are neither flags nor their values. A flag that is not in `flags` takes a value. */
export function operandsIn(words: readonly string[], flags: readonly Flag[] = []): number[] {
  const takesValue = (word = ""): boolean =>
    /^-[^=]+$/.test(word) && word !== "--" && flagIn(word, flags)?.kind !== "bool";
  return words.flatMap((word, at) => (word.startsWith("-") || takesValue(words[at - 1]) ? [] : at));
}

export const NO_SOURCE = "snapshot restore requires exactly one argument";
export const NO_DATA_DIR = 'required flag(s) "data-dir" not set';
