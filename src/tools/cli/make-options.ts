/** The flags of the subcommands that create the data directory of a member. */
import { MOMENT_FLAGS } from "./archive/flags.ts";

/** A flag whose default is "false" is a boolean. */
export type Option = readonly [name: string, fallback: string, help: string];

/** The flags of `etcdutl snapshot restore`, with the same defaults. A member has those of the first list, too. */
export const MEMBER_OPTIONS: readonly Option[] = [
  ["data-dir", "", "the directory to create; it must be missing or empty"],
  ["wal-dir", "", "where this member keeps its log (default: DATA-DIR/member/wal)"],
  ["name", "default", "name of this member"],
  ["initial-cluster", "default=http://localhost:2380", "all members of the new cluster: n1=url,n2=url"],
  ["initial-cluster-token", "etcd-cluster", "must differ between clusters, so that their ids differ"],
  ["initial-advertise-peer-urls", "http://localhost:2380", "peer URLs of this member, as in --initial-cluster"],
];
const FILE_OPTION: Option = [
  "config-file",
  "",
  "the member's YAML file, for those of the flags above that are not given",
];
const BUMP_OPTIONS: readonly Option[] = [
  [
    "bump-revision",
    "0",
    "raise the latest revision by this, for clients that know later revisions; auto works out the number",
  ],
  [
    "mark-compacted",
    "false",
    "compact up to the raised revision, so that those clients notice (required with a number for --bump-revision)",
  ],
];

export const SHARED_OPTIONS: readonly Option[] = [...MEMBER_OPTIONS, FILE_OPTION, ...BUMP_OPTIONS];

export const RESTORE_OPTIONS: readonly Option[] = [
  ["skip-hash-check", "false", "accept a file without a checksum, such as the db of a data directory"],
  ...MOMENT_FLAGS.map(({ name, help }) => [name, "", help] as const),
  ["drill", "false", "create a cluster of one that never uses other members or an archive, whatever its settings"],
  ["before-entry", "", "restore a data directory to the state before the log entry with this index"],
  ["source-wal-dir", "", "for a data directory: the --wal-dir of that member, if it has one"],
  ["root-password-file", "", "for a data directory: enable authentication, with this password for root"],
  ["yes", "false", "for a data directory: do not ask before current data is given up"],
  [
    "without-auth",
    "false",
    "for a data directory: confirm that the cluster had no authentication, if the damage hides that",
  ],
];
