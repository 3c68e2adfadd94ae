/** The flags that commands of several tasks share. */
import type { Entry, LoadedCommand, Program } from "./command.ts";
import { UsageError } from "./failure.ts";
import { type Flag, type Flags, flag, type ParsedWords, parseFlags } from "./flags.ts";

export const clusterFlag = flag("cluster", "all members of the cluster, instead of --endpoints");

const writeOutFlag = (formats: string): Flag => ({
  ...flag("write-out", `format of the output: ${formats}`, "text", "simple"),
  short: "w",
  alias: "output",
});

/** The flags of all commands of etcdctl and etcdutl. Each can also be set in the environment, as ETCDCTL_ENDPOINTS and so on. */
export const globalFlags: readonly Flag[] = [
  { name: "endpoints", kind: "list", fallback: "127.0.0.1:2379", help: "addresses of members, separated by commas" },
  writeOutFlag("simple, json, fields, table or protobuf"),
  { name: "hex", kind: "bool", help: "print keys, values and ids in hexadecimal digits" },
  { name: "user", kind: "text", help: "NAME or NAME:PASSWORD; asks for a missing password" },
  { name: "password", kind: "text", help: "password of the user, if --user has none" },
  { name: "auth-jwt-token", kind: "text", help: "token to send instead of logging in with --user" },
  { name: "cacert", kind: "text", help: "CA bundle (PEM) for endpoints that use TLS" },
  { name: "cert", kind: "text", help: "certificate (PEM) to present to them" },
  { name: "key", kind: "text", help: "private key (PEM) of the certificate" },
  {
    name: "insecure-transport",
    kind: "bool",
    fallback: "true",
    help: "use no TLS for endpoints without https:// if there are no certificates",
  },
  { name: "insecure-skip-tls-verify", kind: "bool", help: "accept any certificate of a member (only for tests)" },
  { name: "command-timeout", kind: "duration", fallback: "5s", help: "time that a request may take" },
  { name: "dial-timeout", kind: "duration", fallback: "2s", help: "time that connecting may take" },
  { name: "keepalive-time", kind: "duration", fallback: "2s", help: "silence after which a connection is checked" },
  { name: "keepalive-timeout", kind: "duration", fallback: "6s", help: "time that a member has to respond to that" },
  { name: "max-request-bytes", kind: "number", help: "send no request that is larger than this" },
  { name: "max-recv-bytes", kind: "number", help: "accept no response that is larger than this" },
  { name: "discovery-srv", short: "d", kind: "text", help: "domain whose SRV records name the endpoints" },
  { name: "discovery-srv-name", kind: "text", help: "suffix of the service in these records" },
  { name: "insecure-discovery", kind: "bool", fallback: "true", help: "accept SRV records of endpoints without TLS" },
  { name: "debug", kind: "bool", help: "print the values of these flags, without secrets" },
];

/** etcdutl 3.7 accepts it with every command. */
export const lockTimeoutFlag = flag(
  "timeout",
  "time to wait for data that a member still uses; 0: no limit",
  "duration",
);

/** For the commands that read the data of a stopped member, and print one result. */
export const dataFlags: readonly Flag[] = [
  flag("wal-dir", "the log of the stopped member, if it is not in its data directory", "text"),
  lockTimeoutFlag,
  writeOutFlag("simple, json, fields or table"),
];

/** For the commands on data that also ask running members. */
export const accessFlags: readonly Flag[] = [
  flag("user", "NAME:PASSWORD of root, while authentication is enabled", "text"),
  flag("cacert", "CA bundle (PEM) for https:// endpoints", "text"),
  flag("cert", "client certificate (PEM) for them", "text"),
  flag("key", "private key (PEM) of the certificate", "text"),
];

export const ACCESS_NOTE =
  "For --endpoints, ETCDCTL_USER, ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY stand in for flags that are not given.";

/** For the commands that print either text or JSON. */
export const jsonFlags: readonly Flag[] = [writeOutFlag("simple or json"), flag("json", "the same as -w json")];

/** Reads jsonFlags. Throws UsageError. */
export function wantsJson(flags: Flags): boolean {
  const format = flags.text("write-out");
  if (format !== "simple" && format !== "json")
    throw new UsageError(`unsupported output format "${format}": use simple or json`);
  return format === "json" || flags.bool("json");
}

export const isOnlyInQuorate = ({ programs }: Entry): boolean => programs.length === 1;

/** Returns all flags that a command accepts. */
export function flagsOf(program: Program, command: LoadedCommand): readonly Flag[] {
  const { flags: own = [] } = command;
  if (isOnlyInQuorate(command)) return own;
  const inherited = program === "etcdutl" ? [...globalFlags, lockTimeoutFlag] : globalFlags;
  return [...own, ...inherited.filter(({ name }) => !own.some((flag) => flag.name === name))];
}

/** Returns undefined if the words ask for help. Throws UsageError. */
export const parseFor = (program: Program, command: LoadedCommand, words: readonly string[]): ParsedWords | undefined =>
  parseFlags(flagsOf(program, command), words, {
    keepsOthers: command.takesMemberFlags === true,
    isStrict: program === "quorate" || command.isAddition,
    programAt: command.programAt,
  });
