import type { Env } from "../platform/env.ts";
import { forDistance } from "../platform/network/distance.ts";
import type { TlsFiles } from "../platform/tls/tls-files.ts";
import type { Config } from "./config/config.ts";
import { readJoinToken } from "./config/join.ts";
import type { Host } from "./lifecycle/host.ts";
import { PeerDialer } from "./peer/dialer.ts";
import { NameLookup } from "./peer/name-lookup.ts";
import { SurveyClient } from "./peer/survey-client.ts";
import { JOIN_PATH } from "./peer/timeline-claim.ts";
import { PeerCallError } from "./peer/transport.ts";

/** A process that waits asks its peers far more often. */
const RECENT_MS = 10_000;

type PeerAccess = Pick<Host, "askPeer" | "probePeer" | "joinToken" | "hasTlsFailure"> & {
  readonly closeConnections: () => void;
};

/** How a process calls peer ports outside of Raft. Throws ConfigError. */
export function peerAccess(config: Config, env: Env, tls: TlsFiles): PeerAccess {
  const dialer = new PeerDialer(new NameLookup(env), tls, config.ownAddress);
  const client = new SurveyClient(env, dialer);
  let tlsFailedAt = Number.NEGATIVE_INFINITY;
  return {
    hasTlsFailure: () => env.now() - tlsFailedAt < RECENT_MS,
    joinToken: readJoinToken(config.join),
    askPeer: async (url, path, timeoutMs, body) => {
      const method = path === JOIN_PATH ? "POST" : "GET";
      const request = { method, path, timeoutMs: forDistance(timeoutMs, config.electionMs) };
      try {
        return await client.call(url, body ? { ...request, body } : request);
      } catch (error) {
        if (error instanceof PeerCallError && error.isTlsFailure) tlsFailedAt = env.now();
        throw error;
      }
    },
    probePeer: async (url, timeoutMs) => {
      const probe = new SurveyClient(env, dialer);
      const request = { method: "GET", path: "/version", timeoutMs: forDistance(timeoutMs, config.electionMs) };
      await probe.call(url, request).finally(() => probe.closeConnections());
    },
    closeConnections: () => client.closeConnections(),
  };
}
