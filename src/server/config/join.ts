/** Reads the flags with which a member finds its place in the cluster by itself. */
import { isSecureUrl } from "../../platform/network/address.ts";
import type { FlagReader } from "./flag-reader.ts";
import { ConfigError } from "./flag-values.ts";
import { readSecret } from "./secret-file.ts";

export interface JoinConfig {
  /** One peer URL of each initial member, sorted. */
  readonly founders: readonly string[];
  /** The peer URLs of the second site. The cluster may have moved there, so a member without usable data asks them too. */
  readonly standby: readonly string[];
  /** Undefined if peer certificates show who may join. */
  readonly tokenFile: string | undefined;
  readonly size: number | undefined;
  /** 0 unless the member has a size, or --replica and --stop-wait. */
  readonly stopWaitMs: number;
  /** Counts only when the process becomes a new member. From then on, the member list has its role. */
  readonly asReplica: boolean;
}

/** The leader sends each entry to every replica, and every member is connected to all others. */
export const MAX_REPLICAS = 16;

/** A recorded message is enough to try out tokens. */
const MIN_TOKEN_LENGTH = 16;
const MAKE_TOKEN = "make one with `head -c 24 /dev/urandom | base64 > FILE`, and copy it to all members";
const REPLACED = [
  "initial-cluster",
  "initial-cluster-state",
  "initial-cluster-token",
  "discovery-endpoints",
  "discovery-srv",
];

/** Returns undefined without --join. */
export function joinConfig(flags: FlagReader): JoinConfig | undefined {
  const size = flags.int("cluster-size", 0, 99) || undefined;
  const tokenFile = flags.text("join-token-file") || undefined;
  if (flags.isSet("stop-wait") && size === undefined && !flags.bool("replica"))
    throw new ConfigError("--stop-wait needs --cluster-size or --replica");
  const standby = flags.text("standby") === "" ? [] : flags.urls("standby");
  if (flags.text("join") === "") {
    if (standby.length > 0) throw new ConfigError("--standby needs --join, with the peer URLs of the first voters");
    if (flags.bool("replica")) throw new ConfigError("--replica needs --join, with the peer URLs of the voters");
    if (size === undefined && tokenFile === undefined) return undefined;
    throw new ConfigError(`--${size === undefined ? "join-token-file" : "cluster-size"} needs --join`);
  }
  const replaced = REPLACED.filter((name) => flags.isSet(name)).map((name) => `--${name}`);
  if (replaced.length > 0) throw new ConfigError(`--join replaces ${replaced.join(" and ")}: give only --join`);
  if (flags.isSet("heal") && !flags.bool("heal")) throw new ConfigError("--join includes --heal: remove --heal=false");
  const initialMembers = [...flags.urls("join")].sort();
  const twice = standby.find((url) => initialMembers.includes(url));
  if (twice !== undefined)
    throw new ConfigError(
      `--join and --standby both have ${twice}: list the first voters in --join, and replicas in --standby`,
    );
  const urls = [
    ...initialMembers,
    ...standby,
    ...flags.urls("listen-peer-urls"),
    ...flags.urls("initial-advertise-peer-urls"),
  ];
  // Without a CA file, every certificate of a public authority would do.
  if (tokenFile === undefined && !(urls.every(isSecureUrl) && flags.text("peer-trusted-ca-file") !== "")) {
    throw new ConfigError(
      `a joining member gets all data, so --join needs a --join-token-file: ${MAKE_TOKEN}. Or use https for all peer URLs, ` +
        "with a --peer-trusted-ca-file",
    );
  }
  const stopWaitMs = size !== undefined || flags.isSet("stop-wait") ? flags.ms("stop-wait") : 0;
  return { founders: initialMembers, standby, tokenFile, size, stopWaitMs, asReplica: flags.bool("replica") };
}

/** Throws ConfigError. White space does not count, because editors change it. */
export function readJoinToken(join: JoinConfig | undefined): string | undefined {
  if (join?.tokenFile === undefined) return undefined;
  const token = readSecret("join-token-file", join.tokenFile).replace(/\s/g, "");
  if (token.length >= MIN_TOKEN_LENGTH) return token;
  throw new ConfigError(
    `--join-token-file ${join.tokenFile}: a token needs at least ${MIN_TOKEN_LENGTH} characters: ${MAKE_TOKEN}`,
  );
}
