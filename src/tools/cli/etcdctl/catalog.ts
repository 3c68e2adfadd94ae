/** The list of all commands: their tasks, their order and their examples. */
import type { Description } from "./command.ts";

/** For each task, its commands. For each command, the words that follow its name in each example. */
export const TASKS: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  "Read and write keys": {
    put: ["/config/color blue"],
    get: ["/config/color", "--prefix /config/ --keys-only"],
    del: ["/config/color"],
    edit: ["/config/color"],
    txn: ["--interactive"],
    watch: ["--prefix /config/"],
    diff: ["/config/ --rev 120"],
    dump: ["/config/"],
    apply: ["/config/ config.json", "/config/ config.json --delete --dry-run"],
  },
  "Use leases, locks and elections": {
    "lease grant": ["60"],
    "lease keep-alive": ["694d9b7a3c51e204"],
    "lease timetolive": ["694d9b7a3c51e204 --keys"],
    "lease list": [""],
    "lease revoke": ["694d9b7a3c51e204"],
    lock: ["deploy -- ./deploy.sh --all"],
    elect: ["scheduler host1", "scheduler --listen"],
  },
  "Check a cluster": {
    doctor: ["", "--backups /var/backups/quorate"],
    console: ["", "production --no-browser"],
    top: ["", "--clients"],
    "endpoint health": ["--cluster"],
    "endpoint status": ["--cluster -w table"],
    "endpoint hashkv": ["--cluster --rev 120"],
    "alarm list": ["--names"],
    "check perf": ["--load s"],
    "check datascale": ["--load s"],
  },
  "Change the members": {
    "member list": ["-w table"],
    "member add": ["m4 --peer-urls https://10.0.0.4:2380 --learner"],
    "member promote": ["m4"],
    "member update": ["m4 --peer-urls https://10.0.0.9:2380"],
    "member remove": ["m4", "5c1f0e7ab2d94386"],
    "move-leader": ["m2"],
  },
  "Back up and restore": {
    backup: ["/var/backups/quorate --keep 14"],
    recover: ["backup.db --prefix /config/ --only-deleted", 's3://backups/prod --prefix /config/ --to-time "10m ago"'],
    restore: ["backup.db --data-dir restored", 's3://backups/prod --to-time "10m ago" --data-dir restored'],
    "archive list": ["s3://backups/prod"],
    "archive verify": ["s3://backups/prod"],
    "archive choose": ["s3://backups/prod --history 38da421c46af5836"],
    "snapshot save": ["backup.db"],
    "snapshot status": ["backup.db -w table"],
    "snapshot restore": ["backup.db --data-dir restored"],
  },
  "Free space": {
    space: ["", "/registry/ --limit 10"],
    compaction: ["120"],
    defrag: ["--cluster", "/var/lib/quorate"],
    "alarm disarm": [""],
  },
  "Examine and repair data": {
    inspect: ["data/m1 data/m2 data/m3"],
    status: ["/var/lib/quorate"],
    hashkv: ["backup.db --rev 120"],
    heal: ["--config-file /etc/quorate.yaml"],
    rebuild: ["--data-dir /var/lib/quorate --endpoints http://10.0.0.2:2379"],
    "force-new-cluster": ["--config-file /etc/quorate.yaml"],
    "set-voters": ["--voters b1,b2,b3 --config-file /etc/quorate.yaml"],
  },
  "Control access": {
    // certs.ts has the examples, next to the explanation of their syntax.
    certs: [],
    audit: ["--deleted --key /config/db m1/audit.log m2/audit.log"],
    "auth enable": [""],
    "auth disable": ["--user root"],
    "auth status": [""],
    "user add": ["ann"],
    "user get": ["ann --detail"],
    "user list": [""],
    "user passwd": ["ann"],
    "user grant-role": ["ann editor"],
    "user revoke-role": ["ann editor"],
    "user delete": ["ann"],
    "role add": ["editor"],
    "role get": ["editor"],
    "role list": [""],
    "role grant-permission": ["editor readwrite /config/ --prefix"],
    "role revoke-permission": ["editor /config/ --prefix"],
    "role delete": ["editor"],
  },
  "Move from or to etcd": {
    adopt: ["--check /var/lib/etcd", "--back /var/lib/quorate"],
    import: ["/var/lib/etcd --data-dir /var/lib/quorate"],
    "make-mirror": ["10.0.1.1:2379 --prefix /config/"],
    "downgrade validate": ["3.5"],
    "downgrade enable": ["3.5"],
    "downgrade cancel": [""],
  },
  "About this program": {
    version: [""],
    completion: ["bash"],
    options: [""],
  },
};

export type Summary = Pick<Description, "name" | "about">;

/** The commands that subcommands.ts and main.ts start. The program does not have them under the name etcdctl. */
const OWN_COMMANDS: readonly Summary[] = Object.entries({
  restore: "create a member's data from a backup or an archive",
  "archive list": "list the moments that an archive can restore",
  "archive verify": "check that an archive can be restored",
  "archive choose": "choose a history after two clusters wrote to one archive",
  inspect: "check data directories for damage, and find the newest",
  status: "print the size and revision of a data directory or backup",
  hashkv: "print the hash of the keys in a data directory or backup",
  heal: "repair a stopped member with data from the other members",
  rebuild: "repair a stopped member from a member that you choose",
  "force-new-cluster": "continue after most members have lost their data",
  "set-voters": "make replicas the voters, as in a move to another site",
  certs: "create certificates and settings for a cluster",
  audit: "find out who changed or deleted a key",
  adopt: "check an etcd's data for adoption, or give it back to etcd",
  import: "create a member's data from that of a stopped etcd",
}).map(([name, about]) => ({ name, about }));

export const ownCommandsOf = (program: string): readonly Summary[] => (program === "quorate" ? OWN_COMMANDS : []);

/** Returns the paragraph of a help text that has the examples of these commands. */
export function examplesOf(names: readonly string[], program = "quorate"): string {
  const lines = names.flatMap((name) =>
    Object.values(TASKS)
      .flatMap((commands) => commands[name] ?? [])
      .map((words) => `    ${program} ${name} ${words}`.trimEnd()),
  );
  return [lines.length === 1 ? "  Example:" : "  Examples:", ...lines].join("\n");
}
