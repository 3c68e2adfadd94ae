/**
 * Chooses where a member of the image listens for peers if the user has not said so. No password protects the peer port, so the
 * network reaches it only if the member has peers or expects some.
 */

import { isLocal } from "../../platform/network/address.ts";
import { FlagReader } from "./flag-reader.ts";
import { parseInitialCluster } from "./flag-values.ts";
import type { Settings } from "./settings.ts";
import type { Environment } from "./sources.ts";

const LISTEN = "listen-peer-urls";

/** The entry point of the image sets the variable. */
function defaultOf(given: Settings, env: Environment): string | undefined {
  return given.has(LISTEN) ? undefined : env["QUORATE_DEFAULT_LISTEN_PEER_URLS"] || undefined;
}

export function withImagePeerUrl(given: Settings, env: Environment): Settings {
  const value = defaultOf(given, env);
  return value === undefined ? given : new Map(given).set(LISTEN, { name: LISTEN, value });
}

/** Returns where the member listens until its cluster has another member, or undefined if it need not wait for that. */
export function lonePeerUrlOf(given: Settings, env: Environment): string | undefined {
  const url = defaultOf(given, env);
  return url === undefined || expectsPeers(new FlagReader(given)) ? undefined : url.replace("0.0.0.0", "127.0.0.1");
}

function expectsPeers(flags: FlagReader): boolean {
  if (["join", "discovery-endpoints", "discovery-srv"].some((name) => flags.isSet(name))) return true;
  const listed = flags.isSet("initial-cluster") ? parseInitialCluster(flags.text("initial-cluster")) : [];
  return ![...flags.urls("initial-advertise-peer-urls"), ...listed.flatMap(({ urls }) => urls)].every(isLocal);
}
