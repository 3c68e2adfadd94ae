/** The commands that work on the data of a stopped etcd. Their code is in local.js. */

import { makeFlags } from "../backup/restore/make-flags.ts";
import { type Command, withStores } from "../command.ts";
import { flag } from "../flags.ts";
import { ACCESS_NOTE, accessFlags } from "../shared-flags.ts";

export const adopt: Command = {
  args: "--check|--back DATA-DIR",
  about: "check an etcd's data for adoption, or give it back to etcd",
  notes: [
    "--check shows whether a member of Quorate can continue with the data of a",
    "stopped etcd (see --adopt-etcd), and what prevents it. It changes nothing.",
    "It asks the other members for their versions, and says what it could not",
    "check and what will stop working. The exit code is 0 only if nothing",
    "prevents it. With --endpoints, it also compares the data of all members.",
    "--cacert, --cert and --key also apply to the peer URLs.",
    ACCESS_NOTE,
    "",
    "--back turns the data directory of a stopped member of Quorate into one of",
    "etcd. The etcd of the cluster's version then continues as the same member,",
    "with its old flags. First remove or promote all replicas.",
  ],
  flags: [
    flag("check", "the data directory of the etcd to check", "text"),
    flag("back", "the data directory to give back to etcd", "text"),
    flag("wal-dir", "the log, if it is not in DATA-DIR/member/wal", "text"),
    flag("wal-segment-bytes", "with --back: the value with which the member was started", "text"),
    flag("max-learners", "with --back: the value with which the member was started", "text"),
    flag("endpoints", "with --check: client URLs of running members", "text"),
    ...accessFlags,
  ],
  examples: ["--check /var/lib/etcd", "--back /var/lib/quorate"],
  usageExitCode: 2,
  run: withStores(async () => (await import("./adopt.ts")).adopt),
};

export const importEtcd: Command = {
  args: "ETCD-DATA-DIR --data-dir DIR",
  about: "create a member's data from that of a stopped etcd",
  notes: [
    "The member belongs to a new cluster. The directory of the etcd (3.4 to 3.7) is not changed. For a cluster of several",
    "members, import the same directory for each, with the same --initial-cluster and the flags of that member. Then start",
    "all of them. If there are several etcds, use the one with the highest RAFT INDEX in etcdctl endpoint status before",
    "they are stopped.",
  ],
  flags: [...makeFlags, flag("etcd-wal-dir", "etcd's --wal-dir (default: ETCD-DATA-DIR/member/wal)", "text")],
  examples: ["/var/lib/etcd --data-dir /var/lib/quorate"],
  run: withStores(async () => (await import("./import.ts")).importEtcd),
};
