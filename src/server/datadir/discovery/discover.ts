import type { Config } from "../../config/config.ts";
import type { RegistryConfig } from "../../config/discovery.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { clusterInRegistry, type Registry, type RegistryDeps } from "./registry.ts";
import { clusterInSrvRecords, type SrvDeps } from "./srv-records.ts";

export interface DiscoverDeps extends SrvDeps, RegistryDeps {
  readonly openRegistry: (config: RegistryConfig) => Registry;
}

/** Returns the configuration of a member without data, with the initial cluster that `config.discovery` leads to. */
export async function discover(config: Config, deps: DiscoverDeps): Promise<Config> {
  const { discovery } = config;
  if (discovery === undefined) return config;
  if (discovery.kind === "srv") return await clusterInSrvRecords(config, discovery, deps);
  if (config.initialClusterState === "existing") {
    throw new ConfigError(
      "--discovery-endpoints is only for new clusters: to join an existing one, set --initial-cluster instead",
    );
  }
  const registry = deps.openRegistry(discovery);
  const found = clusterInRegistry(config, discovery.token, registry, deps);
  return { ...config, initialCluster: await found.finally(() => registry.close()) };
}
