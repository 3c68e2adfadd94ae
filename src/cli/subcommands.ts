import { type ClientDeps, type Run, withStores } from "./subcommand.ts";

/** The subcommands for the files of members. Each is loaded only when it is used, because a member needs none of them. */
const subcommands: ReadonlyMap<string, () => Promise<Run<ClientDeps>>> = new Map([
  ["adopt", withStores(async () => (await import("./adopt.ts")).adopt)],
  ["archive", withStores(async () => (await import("./archive/archive-command.ts")).archiveCommand)],
  ["audit", async () => (await import("./audit/audit.ts")).audit],
  ["certs", async () => (await import("./certs/certs.ts")).certs],
  ["restore", withStores(async () => (await import("./restore.ts")).restore)],
  ["import", withStores(async () => (await import("./import.ts")).importEtcd)],
  ["inspect", withStores(async () => (await import("./inspect.ts")).inspect)],
  ["rebuild", withStores(async () => (await import("./rebuild.ts")).rebuild)],
  ["hashkv", withStores(async () => (await import("./hashkv.ts")).hashKv)],
  ["status", withStores(async () => (await import("./status.ts")).status)],
]);

/** Commands for running clusters: those of etcdctl, and a few more. Their names may be abbreviated. */
const CLIENT_COMMANDS: ReadonlySet<string> = new Set([
  ...["put", "get", "del", "txn", "watch", "lease", "lock", "elect", "member", "endpoint", "snapshot", "user", "role"],
  ...["auth", "alarm", "compaction", "defrag", "move-leader", "make-mirror", "edit", "diff", "top", "check"],
  ...["backup", "recover", "console", "doctor", "downgrade", "completion", "space", "version", "help"],
]);

/** Their flags may stand before the name of the command. Members have no such flags, but `-wal-dir` is no `-w`. */
const CLIENT_FLAG =
  /^(--(endpoints|write-out|output|hex|user|password|cacert|cert|key|(command|dial)-timeout|insecure-(transport|skip-tls-verify))(=|$)|-w(?!al-|arning-|atch-))/;

/**
 * Returns the subcommand of a command line, or undefined if the command line starts a member. `program` is the name under
 * which this program was called: as `etcdctl` and `etcdutl`, it has their commands.
 */
export async function subcommandOf(
  program: string,
  words: readonly string[],
): Promise<((deps: ClientDeps) => Promise<number>) | undefined> {
  const [first = "", ...rest] = words;
  const run = await subcommands.get(first)?.();
  const isOther = program === "etcdctl" || program === "etcdutl";
  if (run !== undefined && !isOther) return (deps) => run(rest, deps);
  const isCommand = /^[a-z-]{2,}$/.test(first) && [...CLIENT_COMMANDS].some((name) => name.startsWith(first));
  if (!isOther && !isCommand && !CLIENT_FLAG.test(first)) return undefined;
  const client = await clientProgram(isOther ? program : "quorate");
  return (deps) => client(words, deps);
}

async function clientProgram(program: string): Promise<Run<ClientDeps>> {
  const [{ programOf }, { commands, offlineCommands }] = await Promise.all([
    import("./etcdctl/program.ts"),
    import("./etcdctl/commands.ts"),
  ]);
  return programOf(program, program === "etcdutl" ? offlineCommands : commands);
}
