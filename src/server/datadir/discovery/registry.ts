import { posix } from "node:path";
import { messageOf } from "../../../../storage/is-error.ts";
import { hexId, memberIdOf } from "../../../api/ids.ts";
import type { Env } from "../../../platform/env.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError, type PeerSpec, parseInitialCluster } from "../../config/flag-values.ts";

export interface RegistryPair {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
}

/** The cluster in which members register. */
export interface Registry {
  /** Returns the pairs whose keys begin with `prefix`. */
  list(prefix: string): Promise<readonly RegistryPair[]>;
  put(key: string, value: string): Promise<void>;
  close(): void;
}

/** The registry refuses a request, and will refuse it again. */
export class RegistryRefusal extends Error {
  override readonly name = "RegistryRefusal";
}

export interface RegistryDeps {
  readonly env: Env;
  readonly log: Logger;
  /** Ends the search, which then rejects with its reason. */
  readonly signal: AbortSignal;
}

const ROOT = "/_etcd/registry";
/** How often a member lists the others. */
const POLL_MS = 500;
const FIRST_RETRY_MS = 1_000;
const LAST_RETRY_MS = 30_000;

/**
 * Registers this member, and waits for the others. The keys and values are those of etcd, so that members of both can
 * form a cluster:
 *
 * - `/_etcd/registry/TOKEN/_config/size`: the number of members, which the operator has set.
 * - `/_etcd/registry/TOKEN/members/ID`: a member, as in --initial-cluster.
 *
 * The members are those that registered first.
 */
export async function clusterInRegistry(
  config: Config,
  token: string,
  registry: Registry,
  deps: RegistryDeps,
): Promise<readonly PeerSpec[]> {
  const ask = <Result>(request: () => Promise<Result>): Promise<Result> => withRetries(request, deps);
  const sizeKey = posix.join(ROOT, token, "_config/size");
  const size = sizeIn(sizeKey, await ask(() => registry.list(sizeKey)));
  const members = posix.join(ROOT, token, "members/");
  const ownKey = members + hexId(memberIdOf(config.advertisePeerUrls, token));
  const look = async (): Promise<readonly RegistryPair[]> => {
    // As in etcd, a value without a name is ignored.
    const named = (await ask(() => registry.list(members))).filter(({ value }) => value.includes("="));
    const found = named.sort((a, b) => a.createRevision - b.createRevision || (a.key < b.key ? -1 : 1)).slice(0, size);
    if (found.length < size || found.some(({ key }) => key === ownKey)) return found;
    throw failure("cluster is full", `${size} other members have registered: use a new --discovery-token`);
  };
  await look();
  const own = [...config.advertisePeerUrls].sort().map((url) => `${config.name}=${url}`);
  await ask(() => registry.put(ownKey, own.join()));
  for (let known = 0; ; await pause(POLL_MS, deps)) {
    const found = await look();
    if (found.length !== known) {
      const fields = { "discovery-token": token, "cluster-size": size, "found-peers": found.map(({ value }) => value) };
      const message = found.length < size ? "waiting for peers from discovery service" : "found all needed peers";
      deps.log.info(fields, message);
    }
    if (found.length === size) return specsOf(found);
    known = found.length;
  }
}

function sizeIn(sizeKey: string, pairs: readonly RegistryPair[]): number {
  const value = pairs.find(({ key }) => key === sizeKey)?.value;
  const advice = `set the number of members there: etcdctl put ${sizeKey} 3`;
  if (value === undefined) throw failure("size key not found", advice);
  if (!/^\+?\d+$/.test(value) || Number(value) === 0) throw failure("size key is bad", advice);
  return Number(value);
}

function specsOf(found: readonly RegistryPair[]): readonly PeerSpec[] {
  const text = found.map(({ value }) => value.trim()).join();
  try {
    const specs = parseInitialCluster(text);
    if (specs.length === found.length) return specs;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    throw failure("invalid peer URL", `the members have registered as ${text}`);
  }
  throw failure("duplicate name", `each member needs a --name of its own, and they have registered as ${text}`);
}

/** The texts of etcd, with advice. */
function failure(what: string, advice: string): ConfigError {
  return new ConfigError(`failed to join discovery cluster (discovery: ${what}): ${advice}`);
}

/** Repeats the request until the registry responds. Rejects with ConfigError if it refuses the request. */
async function withRetries<Result>(request: () => Promise<Result>, deps: RegistryDeps): Promise<Result> {
  for (let retryMs = FIRST_RETRY_MS; ; retryMs = Math.min(2 * retryMs, LAST_RETRY_MS)) {
    deps.signal.throwIfAborted();
    try {
      return await request();
    } catch (error) {
      const text = messageOf(error);
      if (error instanceof RegistryRefusal) throw new ConfigError(`failed to join discovery cluster (${text})`);
      deps.log.warn({ error: text, "backoff-ms": retryMs }, "retry connecting to discovery service");
      await pause(retryMs, deps);
    }
  }
}

/** Resolves early if the signal is aborted. */
function pause(delayMs: number, { env, signal }: RegistryDeps): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel();
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = env.setTimer(end, signal.aborted ? 0 : delayMs);
    signal.addEventListener("abort", end);
  });
}
