/** The commands that examine and repair data. Their code is in local.js, except for heal/heal-process.ts. */
import { type Command, withStores } from "../command.ts";
import { flag } from "../flags.ts";
import { accessFlags, dataFlags, jsonFlags } from "../shared-flags.ts";

export const inspect: Command = {
  args: "DATA-DIR[,WAL-DIR]...",
  about: "check data directories for damage, and find the newest",
  notes: [
    "It shows what the data directories of stopped members contain, and changes nothing.",
    "The exit code is 1 if no member can be started with the data.",
  ],
  flags: jsonFlags,
  examples: ["data/m1 data/m2 data/m3"],
  usageExitCode: 2,
  run: withStores(async () => (await import("./inspect.ts")).inspect),
};

export const status: Command = {
  args: "PATH",
  about: "print the size and revision of a data directory or backup",
  notes: [
    "It prints the hash of all rows, the last revision, the number of keys, the size",
    "and the version of the storage format, like `etcdutl snapshot status`. PATH is",
    "a snapshot file, or the data directory of a stopped member or etcd. It changes",
    "nothing.",
  ],
  flags: dataFlags,
  examples: ["/var/lib/quorate"],
  run: withStores(async () => (await import("./status.ts")).status),
};

export const hashKv: Command = {
  args: "PATH",
  about: "print the hash of the keys in a data directory or backup",
  notes: [
    "It prints the hash of all keys and their history, the revision of the hash, and",
    "the compact revision. A running member returns the same for this revision. PATH",
    "is the data directory of a stopped member or etcd, or a snapshot file. It",
    "changes nothing.",
  ],
  flags: [flag("rev", "hash the history up to this revision (default: the latest)", "number"), ...dataFlags],
  examples: ["backup.db --rev 120"],
  run: withStores(async () => (await import("./hashkv.ts")).hashKv),
};

export const heal: Command = {
  about: "give a stopped member the data of the cluster",
  notes: [
    "It repairs damaged data with copies from the other members. Any other data is",
    "replaced as a whole, such as an older copy or another timeline. If the cluster",
    "may lack some of that data, the command shows its plan, and asks first. The",
    "former data moves to DATA-DIR/damaged-N or DATA-DIR/removed-N.",
    "",
    "If a cluster without --join does not list the member, the command adds it as a",
    "learner through the client API. For that and for --endpoints, ETCDCTL_USER,",
    "ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY stand in for missing flags.",
  ],
  flags: [
    flag("discard-own-data", "give up data that the cluster may lack, without a question"),
    flag("endpoints", "client URLs of the members whose data it takes (default: any peer)", "text"),
    ...accessFlags,
  ],
  examples: ["--config-file /etc/quorate.yaml"],
  takesMemberFlags: true,
  usageExitCode: 2,
  run: async (invocation) => (await import("./heal/heal.ts")).heal(invocation),
};

export const forceNewCluster: Command = {
  about: "continue after most members have lost their data",
  notes: [
    "It is for a cluster with --join, and takes the settings of any member. The",
    "running member with the latest log becomes the only one, and empty members",
    "join it. Writes that only the lost members had are gone. The revision is",
    "raised above theirs and marked as compacted, so that fencing tokens still",
    "grow, and watchers read their keys again.",
    "",
    "Replicas stay members, and fetch the new state. If only replicas are left,",
    "they become the voters. A site that is only partitioned goes on serving, so",
    "stop it first. It stops by itself only when it reaches the new cluster.",
    "",
    "The command first shows its plan: the source, its age, later writes in the",
    "archive, which it applies, and signs that the other members are alive.",
  ],
  flags: [
    flag("voters", "the replicas that become voters (default: all that answer)", "list"),
    flag("confirm-lost", "voters that do not answer will never start with their data"),
    flag("even-if-alive", "continue although the archive shows signs of life"),
    flag("skip-archived-writes", "give up the writes that only the archive has"),
    flag(
      "keep-revision",
      "keep the revision and the history, as etcd does; fencing tokens can repeat, and watches can miss writes",
    ),
  ],
  examples: ["--config-file /etc/quorate.yaml"],
  takesMemberFlags: true,
  usageExitCode: 2,
  run: withStores(async () => (await import("./peer-commands.ts")).runForceNewCluster),
};

export const setVoters: Command = {
  args: "--voters NAME,NAME,...",
  about: "make replicas the voters, as in a move to another site",
  notes: [
    "It is for a cluster with --join, and takes the settings of any member. All",
    "other voters become replicas. The cluster serves meanwhile, and loses no write",
    "and no lease. If the command is interrupted, run it again.",
  ],
  flags: [flag("voters", "the members that are the voters afterwards", "list")],
  examples: ["--voters b1,b2,b3 --config-file /etc/quorate.yaml"],
  takesMemberFlags: true,
  usageExitCode: 2,
  run: withStores(async () => (await import("./peer-commands.ts")).runSetVoters),
};
