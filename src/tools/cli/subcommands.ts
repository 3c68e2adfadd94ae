import { type ClientDeps, type Run, withStores } from "./subcommand.ts";

/** The subcommands for the files of members. Each is loaded only when it is used, because a member needs none of them. */
export const subcommands: ReadonlyMap<string, () => Promise<Run<ClientDeps>>> = new Map([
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
  ...["backup", "recover", "console", "doctor", "downgrade", "completion", "space", "options", "version", "help"],
  ...["dump", "apply"],
]);

/** Their flags may stand before the name of the command. Members have no such flags, but `-wal-dir` is no `-w`. */
const CLIENT_FLAG =
  /^(--(endpoints|write-out|output|hex|user|password|cacert|cert|key|auth-jwt-token|max-recv-bytes|keepalive-time|(command|dial|keepalive)-timeout|insecure-(transport|discovery|skip-tls-verify))(=|$)|-w(?!al-|arning-|atch-))/;

type Subcommand = (deps: ClientDeps) => Promise<number>;

/**
 * Returns the subcommand of a command line, or undefined if the command line starts a member. `program` is the name under
 * which this program was called: as `etcdctl` and `etcdutl`, it has their commands.
 */
export async function subcommandOf(program: string, words: readonly string[]): Promise<Subcommand | undefined> {
  if (program === "etcdctl" || program === "etcdutl") return withWords(await clientProgram(program), words);
  const [first = "", ...rest] = words;
  const [topic = ""] = rest;
  // `etcd --help`, and --help among the flags of a member, print those flags.
  const isTopic = rest.length === 0 || subcommands.has(topic) || takesMemberFlags(topic) || CLIENT_COMMANDS.has(topic);
  if (isHelpFlag(first) && program !== "etcd" && rest.length === 0 && !process.stdout.isTTY) return helpWithFlags;
  if (first === "help" || (isHelpFlag(first) && program !== "etcd" && isTopic)) return await helpFor(rest);
  if (takesMemberFlags(first) && rest.some(isHelpFlag)) return await helpFor([first]);
  const run = await subcommands.get(first)?.();
  if (run !== undefined) return withWords(run, rest);
  const isCommand = /^[a-z-]{2,}$/.test(first) && [...CLIENT_COMMANDS].some((name) => name.startsWith(first));
  return isCommand || CLIENT_FLAG.test(first) ? withWords(await clientProgram("quorate"), words) : undefined;
}

const isHelpFlag = (word: string): boolean => /^--?h(elp)?$/.test(word);

/** main.ts runs these commands with the code of a member. */
const takesMemberFlags = (name: string) => name === "heal" || name === "force-new-cluster" || name === "set-voters";

const withWords =
  (run: Run<ClientDeps>, words: readonly string[]): Subcommand =>
  (deps) =>
    run(words, deps);

/** Scripts search the output of `quorate --help` for a flag of a member. On a terminal, the flags would push the commands out of sight. */
const helpWithFlags: Subcommand = async (deps) => {
  await (await helpFor([]))(deps);
  deps.out("\n");
  return await (await helpFor(["flags"]))(deps);
};

/** `words` follow `quorate help`. */
async function helpFor(words: readonly string[]): Promise<Subcommand> {
  const [topic = ""] = words;
  if (topic === "flags" || takesMemberFlags(topic)) {
    return async ({ out }) => {
      out((await import("./member-help.ts")).MEMBER_HELP[topic]);
      return 0;
    };
  }
  const run = await subcommands.get(topic)?.();
  return run ? withWords(run, ["--help"]) : withWords(await clientProgram("quorate"), ["help", ...words]);
}

async function clientProgram(program: string): Promise<Run<ClientDeps>> {
  const [{ programOf }, { commands, offlineCommands }] = await Promise.all([
    import("./etcdctl/program.ts"),
    import("./etcdctl/commands.ts"),
  ]);
  return programOf(program, program === "etcdutl" ? offlineCommands : commands);
}
