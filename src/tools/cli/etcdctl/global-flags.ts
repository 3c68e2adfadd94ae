import type { Description } from "./command.ts";
import type { Flag } from "./flags.ts";

export const clusterFlag: Flag = {
  name: "cluster",
  kind: "bool",
  help: "all members of the cluster, instead of --endpoints",
};

/** Returns the flags that a command shares with the others of its group. */
export const groupFlagsOf = (command: string): readonly Flag[] =>
  command.startsWith("endpoint ") ? [clusterFlag] : [];

/** The flags of all commands. Each can also be set in the environment, as ETCDCTL_ENDPOINTS and so on. */
export const globalFlags: readonly Flag[] = [
  { name: "endpoints", kind: "list", fallback: "127.0.0.1:2379", help: "addresses of members, separated by commas" },
  {
    name: "write-out",
    short: "w",
    alias: "output",
    kind: "text",
    fallback: "simple",
    help: "format of the output: simple, json, fields, table or protobuf",
  },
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

/** Returns all flags that a command accepts. */
export const flagsOf = ({ name, flags = [] }: Description): readonly Flag[] => [
  ...flags,
  ...groupFlagsOf(name),
  ...globalFlags,
];
