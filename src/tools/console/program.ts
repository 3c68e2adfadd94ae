/** The start of dist/program/console.js. That bundle shares no classes with main.js, so it opens its own connections. */
import type { BundledName, Run } from "../cli/command.ts";
import { onCluster, onClusterWithCode } from "../cli/connection/on-cluster.ts";

const RUNS: Readonly<Record<BundledName, () => Promise<Run>>> = {
  console: async () => onCluster((await import("./command.ts")).serveConsole),
  doctor: async () => onCluster((await import("../doctor/command.ts")).doctor),
  edit: async () => onCluster((await import("../cli/keys/edit.ts")).edit),
  dump: async () => onCluster((await import("../cli/keys/dump.ts")).dump),
  apply: async () => onClusterWithCode((await import("../cli/keys/apply.ts")).apply),
  authDump: async () => onCluster((await import("../cli/access/file/dump.ts")).dump),
  authApply: async () => onClusterWithCode((await import("../cli/access/file/apply.ts")).apply),
};

export const loadBundled = (name: BundledName): Promise<Run> => RUNS[name]();
