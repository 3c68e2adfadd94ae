/** Describes the commands of etcdctl and etcdutl that work on files. Each calls a subcommand of Quorate. */
import { RESTORE_OPTIONS, SHARED_OPTIONS } from "../make-options.ts";
import { withStores } from "../subcommand.ts";
import type { LocalCommand } from "./command.ts";
import type { Flag, Flags } from "./flags.ts";

/** etcdutl 3.7 accepts it with every command. */
export const lockTimeout: Flag = {
  name: "timeout",
  kind: "duration",
  help: "time to wait for data that a member still uses; 0: no limit",
};

const dataFlags: readonly Flag[] = [
  { name: "wal-dir", kind: "text", help: "the log of the stopped member, if it is not in its data directory" },
  lockTimeout,
];
export const defragFlags: readonly Flag[] = [
  { name: "data-dir", kind: "text", help: "the same as DATA-DIR" },
  ...dataFlags,
];

const restoreFlags = [...SHARED_OPTIONS, ...RESTORE_OPTIONS].map(
  ([name, fallback, help]): Flag => ({ name, fallback, help, kind: fallback === "false" ? "bool" : "text" }),
);

const givenWords = (passed: readonly Pick<Flag, "name">[], flags: Flags): string[] =>
  passed.filter(({ name }) => flags.isGiven(name)).map(({ name }) => `--${name}=${flags.text(name)}`);

/** For a command that prints its result in the format of --write-out. */
const printing = (own: readonly Flag[]): Pick<LocalCommand, "flags" | "flagWords"> => ({
  flags: own,
  flagWords: (flags) => givenWords([...own, { name: "write-out" }], flags),
});

export const offlineDefrag: LocalCommand = {
  name: "defrag",
  args: "DATA-DIR",
  about: "free unused disk space of a stopped member",
  ...printing(defragFlags),
  loadLocal: withStores(async () => (await import("../defrag.ts")).defrag),
};

export const offlineHashKv: LocalCommand = {
  name: "hashkv",
  args: "FILE",
  about: "print the hash of the keys in a backup or a data directory",
  ...printing([{ name: "rev", kind: "number", help: "hash the history up to this revision" }, ...dataFlags]),
  loadLocal: withStores(async () => (await import("../hashkv.ts")).hashKv),
};

export const snapshotFiles: readonly LocalCommand[] = [
  {
    name: "snapshot status",
    args: "FILE",
    about: "print what a backup contains",
    ...printing(dataFlags),
    loadLocal: withStores(async () => (await import("../status.ts")).status),
  },
  {
    name: "snapshot restore",
    args: "FILE",
    about: "create the data directory of a member from a backup",
    flags: [
      ...restoreFlags,
      { ...lockTimeout, help: "no effect on a restore, as in etcdutl" },
      { name: "initial-memory-map-size", kind: "number", help: "no effect: the state store has no memory map" },
    ],
    flagWords(flags) {
      const words = givenWords(restoreFlags, flags);
      const hasDirectory = flags.text("data-dir") !== "" || flags.isGiven("config-file");
      return hasDirectory ? words : [...words, `--data-dir=${flags.text("name")}.etcd`];
    },
    loadLocal: withStores(async () => (await import("../restore.ts")).restore),
  },
];
