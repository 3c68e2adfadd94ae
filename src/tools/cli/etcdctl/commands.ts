import { MOMENT_FLAGS } from "../archive/flags.ts";
import { withStores } from "../subcommand.ts";
import {
  applyDescription,
  consoleDescription,
  doctorDescription,
  dumpDescription,
  editDescription,
} from "./bundled-commands.ts";
import type { Action, Command } from "./command.ts";
import type { Flag } from "./flags.ts";
import { clusterFlag } from "./global-flags.ts";
import { defragFlags, lockTimeout, offlineDefrag, offlineHashKv, snapshotFiles } from "./local-commands.ts";

const flag = (name: string, help: string, kind: Flag["kind"] = "bool", fallback?: string): Flag =>
  fallback === undefined ? { name, help, kind } : { name, help, kind, fallback };

const consistency = flag(
  "consistency",
  "linearizable (l), or serializable (s): from the member's own data, also without a leader",
  "text",
  "l",
);

const RANGE = "A range has the keys from KEY up to END, without END itself.";

const prefix = flag("prefix", "all keys that begin with KEY");
const fromKey = flag("from-key", "all keys from KEY on");
const prevKv = flag("prev-kv", "also print the previous values");

const peerUrls = flag("peer-urls", "peer URLs of the member, separated by commas", "text");
const interactive = flag("interactive", "ask for the password; false: read it from the standard input", "bool", "true");

const checkFlags = (name: string): readonly Flag[] => [
  flag("load", "s, m, l or xl", "text", "s"),
  flag("prefix", "what the keys begin with", "text", `/etcdctl-check-${name}/`),
  flag("auto-compact", "compact the history afterwards"),
  flag("auto-defrag", "free the disk space afterwards"),
];

type Row<Names> = readonly [name: string, args: string, about: string, action: Names, flags?: readonly Flag[]];

/** Describes commands whose actions are in one file. */
const inGroup = <Name extends string>(
  group: string,
  load: () => Promise<Readonly<Record<Name, Action>>>,
  rows: readonly Row<Name>[],
): readonly Command[] =>
  rows.map(([name, args, about, action, flags = []]) => ({
    name: `${group} ${name}`,
    args,
    about,
    flags,
    load: async () => (await load())[action],
  }));

const keys = (name: "put" | "get" | "del") => async (): Promise<Action> => (await import("./keys.ts"))[name];

const completion: Command = {
  name: "completion",
  args: "bash|zsh|fish",
  about: "print a script that completes commands in a shell",
  load: async () => (await import("./completion.ts")).completion,
};

const version: Command = {
  name: "version",
  args: "",
  about: "print the version",
  load: async () => (await import("./version.ts")).version,
};

/** The commands of etcdctl, and further commands for running clusters. catalog.ts has their tasks and examples. */
export const commands: readonly Command[] = [
  {
    name: "put",
    args: "KEY [VALUE]",
    about: "write a key",
    notes: [
      "Without VALUE, the value is read from the standard input.",
      "Put -- before a key or value that begins with -.",
    ],
    flags: [
      flag("lease", "the key disappears with this lease (hexadecimal id)", "text", "0"),
      prevKv,
      flag("ignore-value", "keep the present value"),
      flag("ignore-lease", "keep the present lease"),
    ],
    load: keys("put"),
  },
  {
    name: "get",
    args: "KEY [END]",
    about: "read a key, or a range of keys",
    notes: [RANGE],
    flags: [
      prefix,
      fromKey,
      consistency,
      flag("order", "ASCEND or DESCEND", "text"),
      flag("sort-by", "CREATE, KEY, MODIFY, VALUE or VERSION", "text"),
      flag("limit", "print at most this many keys", "number"),
      flag("rev", "read the keys as they were at this revision", "number"),
      flag("min-create-rev", "only keys that were created at this revision or later", "number"),
      flag("max-create-rev", "only keys that were created at this revision or earlier", "number"),
      flag("min-mod-rev", "only keys that were last changed at this revision or later", "number"),
      flag("max-mod-rev", "only keys that were last changed at this revision or earlier", "number"),
      flag("stream", "receive the keys in several responses (RangeStream of etcd 3.7)"),
      flag("keys-only", "no values"),
      flag("count-only", "only the number of keys (with --write-out=fields)"),
      flag("print-value-only", "no keys (with --write-out=simple)"),
    ],
    load: keys("get"),
  },
  {
    name: "del",
    args: "KEY [END]",
    about: "delete a key, or a range of keys",
    notes: [RANGE],
    flags: [prefix, fromKey, prevKv, flag("range", "no effect; etcdctl 3.6 needs it to delete several keys at once")],
    load: keys("del"),
  },
  {
    name: "txn",
    args: "",
    about: "read a transaction from the standard input, and run it",
    notes: [
      "The input has three parts, each with an empty line after it: conditions, requests",
      "to run if all of them hold, and requests to run if not.",
      "",
      '  value("a") = "1"              also version, create, mod and lease, and != < >',
      "",
      "  put a 2",
      "  del b",
      "",
      "  get a",
      "",
    ],
    flags: [{ name: "interactive", short: "i", kind: "bool", help: "ask for each part" }],
    load: async () => (await import("./txn.ts")).txn,
  },
  {
    name: "watch",
    args: "KEY [END] [-- PROGRAM ARGS]",
    about: "print the changes of a key, or of a range of keys",
    notes: [
      RANGE,
      "PROGRAM runs for each change, with ETCD_WATCH_KEY, ETCD_WATCH_VALUE,",
      "ETCD_WATCH_EVENT_TYPE and ETCD_WATCH_REVISION in its environment.",
    ],
    flags: [
      prefix,
      flag("rev", "begin with the changes of this revision", "number"),
      prevKv,
      flag("progress-notify", "also print up to which revision there were no changes"),
      { name: "interactive", short: "i", kind: "bool", help: "read lines such as `watch KEY` from the standard input" },
    ],
    load: async () => (await import("./watch.ts")).watch,
  },
  ...inGroup("lease", () => import("./lease.ts"), [
    ["grant", "SECONDS", "create a lease", "grant"],
    ["revoke", "LEASE", "revoke a lease, which deletes its keys", "revoke"],
    [
      "timetolive",
      "LEASE",
      "print the time that a lease has left",
      "timeToLive",
      [flag("keys", "also print its keys")],
    ],
    ["list", "", "list all leases", "list"],
    [
      "keep-alive",
      "LEASE",
      "renew a lease until it is revoked or expires",
      "keepAlive",
      [flag("once", "renew it once")],
    ],
  ]),
  {
    name: "lock",
    args: "NAME [PROGRAM ARGS]",
    about: "hold a lock while a program runs, or until an interrupt",
    notes: ["PROGRAM gets ETCD_LOCK_KEY and ETCD_LOCK_REV. Put -- before it if it has flags."],
    flags: [flag("ttl", "seconds after which others get the lock if this command fails", "number", "10")],
    load: async () => (await import("./locks.ts")).lock,
  },
  {
    name: "elect",
    args: "NAME [VALUE]",
    about: "lead an election until an interrupt, or print its leaders",
    flags: [{ name: "listen", short: "l", kind: "bool", help: "print the leaders instead of taking part" }],
    load: async () => (await import("./locks.ts")).elect,
  },
  ...inGroup("member", () => import("./members.ts"), [
    ["list", "", "list the members", "list", [consistency]],
    [
      "add",
      "NAME",
      "add a member, and print the settings to start it with",
      "add",
      [peerUrls, flag("learner", "the member does not vote until it is promoted")],
    ],
    ["remove", "NAME|ID", "remove a member", "remove"],
    ["update", "NAME|ID", "change the peer URLs of a member", "update", [peerUrls]],
    ["promote", "NAME|ID", "let a learner or a replica vote", "promote"],
  ]),
  {
    name: "endpoint health",
    args: "",
    about: "check whether the members serve their clients",
    flags: [flag("local", "the member that runs on this machine, with the addresses and certificates of its settings")],
    load: async () => (await import("./endpoints.ts")).health,
    local: {
      loadLocal: async () => (await import("../health.ts")).ownHealth,
      flagWords: () => [],
      isMeant: ({ flags }) => flags.bool("local"),
    },
  },
  ...inGroup("endpoint", () => import("./endpoints.ts"), [
    ["status", "", "print the state of the members", "status"],
    [
      "hashkv",
      "",
      "print the hashes of the members' data",
      "hashKv",
      [flag("rev", "hash the keys up to this revision", "number")],
    ],
  ]),
  {
    name: "snapshot save",
    args: "FILE",
    about: "write a backup of a member's data",
    load: async () => (await import("./snapshots.ts")).save,
  },
  ...snapshotFiles,
  ...inGroup("user", () => import("./users.ts"), [
    [
      "add",
      "NAME[:PASSWORD]",
      "create a user",
      "add",
      [
        interactive,
        flag("new-user-password", "the password", "text"),
        flag("no-password", "the user can only log in with a certificate"),
      ],
    ],
    ["delete", "NAME", "delete a user", "remove"],
    ["get", "NAME", "print the roles of a user", "get", [flag("detail", "also print their permissions")]],
    ["list", "", "list the users", "list"],
    ["passwd", "NAME", "change the password of a user", "changePassword", [interactive]],
    ["grant-role", "USER ROLE", "give a user a role", "grantRole"],
    ["revoke-role", "USER ROLE", "revoke a role from a user", "revokeRole"],
  ]),
  ...inGroup("role", () => import("./roles.ts"), [
    ["add", "NAME", "create a role", "add"],
    ["delete", "NAME", "delete a role", "remove"],
    ["get", "NAME", "print the permissions of a role", "get"],
    ["list", "", "list the roles", "list"],
    [
      "grant-permission",
      "ROLE read|write|readwrite KEY [END]",
      "allow a role some keys",
      "grantPermission",
      [prefix, fromKey],
    ],
    ["revoke-permission", "ROLE KEY [END]", "revoke a permission", "revokePermission", [prefix, fromKey]],
  ]),
  ...inGroup("auth", () => import("./auth.ts"), [
    ["enable", "", "enable authentication: each request needs a user", "enable"],
    ["disable", "", "disable authentication", "disable"],
    ["status", "", "print whether authentication is enabled", "status"],
  ]),
  ...inGroup("alarm", () => import("./maintenance.ts"), [
    ["list", "", "list the alarms", "listAlarms", [flag("names", "print a table with the names of the members")]],
    ["disarm", "", "clear all alarms", "disarm"],
  ]),
  {
    name: "compaction",
    args: "REVISION",
    about: "delete the history before a revision",
    flags: [flag("physical", "wait until the space is free")],
    load: async () => (await import("./maintenance.ts")).compaction,
  },
  {
    name: "defrag",
    args: "[DATA-DIR]",
    about: "free unused disk space of running or stopped members",
    flags: [clusterFlag, ...defragFlags],
    load: async () => (await import("./maintenance.ts")).defragment,
    local: {
      ...offlineDefrag,
      // Scripts for etcdctl can have `--cluster true`.
      isMeant: ({ args, flags }) =>
        flags.text("data-dir") !== "" || args.some((word) => word !== "true" || !flags.bool("cluster")),
    },
  },
  {
    name: "move-leader",
    args: "NAME|ID",
    about: "make another member the leader",
    notes: [
      "--endpoints must include the current leader.",
      "A move to a member with a lower --leader-priority holds for ten minutes.",
    ],
    load: async () => (await import("./maintenance.ts")).moveLeader,
  },
  ...inGroup("downgrade", () => import("./downgrade.ts"), [
    ["validate", "VERSION", "check whether the cluster can go back to an etcd version", "validate"],
    ["enable", "VERSION", "start a downgrade to the previous minor version of etcd", "enable"],
    ["cancel", "", "cancel the downgrade", "cancel"],
  ]),
  {
    name: "make-mirror",
    args: "ADDRESS",
    about: "copy all keys to another cluster, and then each change",
    flags: [
      flag("prefix", "only keys that begin with this", "text"),
      flag("rev", "copy only the changes from this revision on", "number"),
      flag("max-txn-ops", "most changes in one transaction of the other cluster", "number", "128"),
      flag("dest-prefix", "what they begin with in the other cluster", "text"),
      flag("no-dest-prefix", "remove the prefix"),
      flag("dest-user", "like --user, for the other cluster", "text"),
      flag("dest-password", "like --password", "text"),
      flag("dest-cacert", "like --cacert", "text"),
      flag("dest-cert", "like --cert", "text"),
      flag("dest-key", "like --key", "text"),
      flag("dest-insecure-transport", "like --insecure-transport", "bool", "true"),
    ],
    load: async () => (await import("./mirror.ts")).makeMirror,
  },
  {
    name: "backup",
    args: "DIRECTORY",
    about: "save a new snapshot, check it, and delete old snapshots",
    flags: [flag("keep", "how many backups of this cluster stay in DIRECTORY; 0: all", "number", "0")],
    load: async () =>
      (await import("./backup.ts")).backupWith(withStores(async () => (await import("../status.ts")).status)),
  },
  {
    name: "recover",
    args: "URL|FILE",
    about: "bring keys back from an archive or a backup",
    notes: [
      "It writes to the running cluster, after it has shown the difference and asked.",
      "It skips keys that change meanwhile, and deletes none, with one exception:",
      "from the snapshot of a superseded member, it takes what that site changed",
      "after the split, deletions too, and leaves out conflicts with the cluster.",
      "A key that another lease holds now stays as it is.",
      "With -w json, the result is one object, and the text goes to stderr.",
      "The state is built in the directory for temporary files (TMPDIR).",
    ],
    flags: [
      flag("prefix", 'the keys that begin with this; "" is all', "text"),
      ...MOMENT_FLAGS,
      flag("only-deleted", "only bring back keys that are missing now; later edits stay"),
      flag("overwrite", "let the changes of a superseded member win their conflicts"),
      flag("without-lease", "also bring back keys whose lease has ended; they never expire"),
      flag("yes", "do not ask"),
    ],
    load: async () => (await import("./recover.ts")).recover,
  },
  { ...editDescription, isBundled: true },
  { ...dumpDescription, isBundled: true },
  { ...applyDescription, isBundled: true },
  {
    name: "diff",
    args: "PREFIX",
    about: "print what has changed between two revisions",
    flags: [
      flag("rev", "the first revision (required)", "number"),
      flag("to", "the second revision (default: the latest)", "number"),
    ],
    load: async () => (await import("./diff.ts")).diff,
  },
  {
    name: "space",
    args: "[PREFIX]",
    about: "print which prefixes use the space, history included",
    notes: ["Reads all values and their history at a moderate pace. Works when the store is full."],
    flags: [
      flag("separator", "what ends a part of a key", "text", "/"),
      flag("limit", "print at most this many prefixes and keys", "number", "20"),
    ],
    load: async () => (await import("./space.ts")).space,
  },
  {
    name: "top",
    args: "",
    about: "show the live load of the members or of their clients",
    notes: [
      "--clients covers the last 5 to 10 seconds. A user includes its hosts, and a host its connections. -w json prints it once.",
      "TIME adds up the durations of calls, without streams and waits for locks. DELAY is the part in which writes waited for their turn.",
      "LOAD is the share of a sum in which 1 ms counts like 10 kB, 10 requests, or 100 watches or leases.",
      "A lease counts for the connection that got it, until that member restarts. Transactions and leases count for their first key.",
      "Prefixes have up to two folders. Busy members estimate their numbers from a sample, and add small rows to their parents.",
    ],
    flags: [
      flag("cluster", "all members of the cluster; false: only those of --endpoints", "bool", "true"),
      flag("clients", "show the heaviest clients and key prefixes; needs root if authentication is enabled"),
      flag("sort", "with --clients: load, requests, bytes, time, delay, watches or leases", "text", "load"),
      flag("limit", "with --clients: rows of each table (default: 10, or what fits the terminal)", "number"),
    ],
    load: async () => (await import("./top.ts")).top,
  },
  { ...consoleDescription, isBundled: true },
  { ...doctorDescription, isBundled: true },
  ...inGroup("check", () => import("./check.ts"), [
    ["perf", "", "write for a minute, and check how long the writes take", "perf", checkFlags("perf")],
    ["datascale", "", "write many keys, and print how much memory they take", "datascale", checkFlags("datascale")],
  ]),
  completion,
  {
    name: "options",
    args: "",
    about: "list the flags that all commands for clusters have",
    load: async () => (await import("./help.ts")).options,
  },
  version,
];

/** The commands of etcdutl. */
export const offlineCommands: readonly Command[] = [
  ...snapshotFiles,
  offlineDefrag,
  offlineHashKv,
  { ...completion, flags: [lockTimeout] },
  { ...version, flags: [lockTimeout] },
];
