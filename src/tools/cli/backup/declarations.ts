/** The commands for backups that need no cluster. Their code is in local.js. */
import { type ClientDeps, type Command, type Form, withStores } from "../command.ts";
import { type Flag, flag, isHelpFlag, valueFlag } from "../flags.ts";
import { status } from "../repair/declarations.ts";
import { jsonFlags, lockTimeoutFlag } from "../shared-flags.ts";
import { pointInTimeFlags, timelineFlag } from "./archive-flags.ts";
import { flagIn, makeFlags, newMemberFlags, operandsIn } from "./restore/make-flags.ts";

const sharedFlags: readonly Flag[] = [
  valueFlag("root-password-file", "for a data directory: enable authentication, with this password for root"),
  flag("yes", "do not ask before data is given up that the report names"),
  flag("without-auth", "for a data directory: confirm that the cluster had no authentication, if damage hides that"),
  flag("discard-own-data", "replace the data in --data-dir, which moves to DATA-DIR/before-restore-N"),
  flag(
    "confirm-lost",
    "voters that do not answer will never start with their data, so this member need not wait for them",
  ),
  flag("skip-archived-writes", "give up the writes that only the member's archive has"),
];

const restoreFlags: readonly Flag[] = [
  ...makeFlags,
  flag("skip-hash-check", "accept a file without a checksum, such as the db of a data directory"),
  ...pointInTimeFlags,
  flag("drill", "create a cluster of one that never uses other members or an archive, whatever its settings"),
  flag("before-entry", "restore a data directory to the state before the log entry with this index", "text"),
  flag("source-wal-dir", "for a data directory: the --wal-dir of that member, if it has one", "text"),
  ...sharedFlags,
];

const withoutSource: Form = {
  flags: [...sharedFlags, flag("even-if-alive", "continue although another cluster shows signs of life")],
  takesMemberFlags: true,
  run: withStores(async () => (await import("./restore/restore-member.ts")).restoreWithSettings),
};

const withMemberFlags: Form = { takesMemberFlags: true };

/** Any unknown flag is taken for a member's flag with a value. */
function formOf(words: readonly string[]): Form | undefined {
  const needsSource = (own: Flag | undefined): boolean =>
    own !== undefined && own.name !== "config-file" && ![...newMemberFlags, ...sharedFlags].includes(own);
  const flags = words.filter((word) => word.startsWith("-"));
  if (flags.some(isHelpFlag)) return undefined;
  const hasSource = operandsIn(words, restoreFlags).length > 0;
  if (!hasSource && !flags.some((word) => needsSource(flagIn(word, restoreFlags)))) return withoutSource;
  return flags.some((word) => /^--./.test(word) && !flagIn(word, restoreFlags)) ? withMemberFlags : undefined;
}

export const restore: Command = {
  args: "[FILE|URL|DATA-DIR] --data-dir DIR",
  about: "continue from a member's data, an archive or a backup",
  notes: [
    "Without a source, the command takes the settings of a stopped member. It compares that member's data with the other",
    "members and the archive, shows its plan, and asks once. The member then begins a new timeline, with a raised revision and",
    "unchanged settings. Its former data moves aside. Without a terminal, the command prints the flags for its losses.",
    "",
    "With a source, it does the same, also on a new disk. FILE is from `etcdctl snapshot save`. The member serves when a",
    "majority of the former voters has joined it. Run the same command or `quorate heal` on the others.",
    "With --bump-revision, or under the name etcdutl, an empty directory gets all members of --initial-cluster, as in etcd.",
    "They need the same revision, so only the one with the lowest peer URL takes auto. It prints the flags for the others.",
    "",
    "The URL of an archive (file:///DIRECTORY, s3://BUCKET/PREFIX) restores its newest state, or an earlier point in time.",
    "The revision is then raised above all archived ones and marked compacted, unless --bump-revision is given.",
    "",
    "The data directory of a stopped member, even a damaged one, restores the newest state that can be read in it, with a",
    "raised revision. The command says what is lost, and asks before it gives up current data. With --root-password-file,",
    "it also sets a new password for root. The directory is not changed, unless it is also the --data-dir.",
    "",
    "With --before-entry, the source is the data directory of a stopped member that dies while it applies that entry of",
    "its log. The new cluster lacks that entry and all later ones, and its revision is raised in the same way. The",
    "member's own data is not changed.",
  ],
  flags: restoreFlags,
  formFor: formOf,
  examples: [
    "--config-file /etc/quorate.yaml",
    "backup.db --data-dir restored",
    's3://backups/prod --to-time "10m ago" --data-dir restored',
  ],
  run: withStores(async () => (await import("./restore/restore.ts")).restore),
};

export const snapshotRestore: Command = {
  args: "FILE",
  about: "create the data directory of a member from a backup",
  notes: [
    "This is etcdutl's name for `quorate restore`, whose help has the details.",
    "It raises the revision, unless the program runs under the name etcdutl.",
    "Without --data-dir and --config-file, it creates the directory NAME.etcd.",
  ],
  flags: [
    ...restoreFlags,
    { ...lockTimeoutFlag, help: "no effect on a restore, as in etcdutl" },
    flag("initial-memory-map-size", "no effect: the state store has no memory map", "number"),
  ],
  examples: ["backup.db --data-dir restored"],
  ignoresGlobalFlags: true,
  run(invocation) {
    const { flags } = invocation;
    const hasDirectory = flags.text("data-dir") !== "" || flags.isGiven("config-file");
    if (!hasDirectory) flags.set("data-dir", `${flags.text("name")}.etcd`);
    return restore.run(invocation);
  },
};

export const snapshotStatus: Command = {
  ...status,
  args: "FILE",
  about: "print what a backup contains",
  notes: ["This is etcdutl's name for `quorate status`, whose help has the details."],
  examples: ["backup.db -w table"],
  ignoresGlobalFlags: true,
};

export const archiveList: Command = {
  args: "URL",
  about: "list the points in time that an archive can restore",
  notes: ["It shows each timeline of the archive. It needs no key, and changes nothing."],
  flags: jsonFlags,
  examples: ["s3://backups/prod"],
  usageExitCode: 2,
  run: withStores(async () => (await import("./archive.ts")).list),
};

export const archiveVerify: Command = {
  args: "URL",
  about: "check that an archive can be restored",
  notes: [
    "It restores the newest state, or another point in time, into the directory for",
    "temporary files (TMPDIR), and removes it again. It exits with 1 if an object",
    "that this needs is missing or damaged, even if a restore could do without it.",
    "It does not change the archive.",
  ],
  flags: pointInTimeFlags,
  examples: ["s3://backups/prod"],
  usageExitCode: 2,
  run: withStores(async () => (await import("./archive.ts")).verify),
};

export const archiveChoose: Command = {
  args: "URL --timeline ID",
  about: "choose a timeline after two clusters wrote to one archive",
  notes: ["Restores then take that timeline. The command deletes nothing."],
  flags: [timelineFlag],
  examples: ["s3://backups/prod --timeline 38da421c46af5836"],
  usageExitCode: 2,
  run: withStores(async () => (await import("./archive.ts")).choose),
};

/** Checks a file as `snapshot status` does, and returns its number of keys. */
export async function checkedKeyCount(path: string, deps: ClientDeps, signal: AbortSignal): Promise<number> {
  const stores = await deps.loadStores();
  return await (await import("../repair/status.ts")).checkedKeyCount(path, { ...deps, ...stores }, signal);
}
