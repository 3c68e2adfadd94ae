/** The start of dist/program/console.js. That bundle shares no classes with main.js, so it opens its own connections. */
import type { BundledName, Run } from "../cli/command.ts";
import { type Action, onCluster } from "../cli/connection/on-cluster.ts";

const ACTIONS: Readonly<Record<BundledName, () => Promise<Action | Action<number>>>> = {
  console: async () => (await import("./command.ts")).serveConsole,
  doctor: async () => (await import("../doctor/command.ts")).doctor,
  edit: async () => (await import("../cli/keys/edit.ts")).edit,
  dump: async () => (await import("../cli/keys/dump.ts")).dump,
  apply: async () => (await import("../cli/keys/apply.ts")).apply,
};

export const loadBundled = async (name: BundledName): Promise<Run> => onCluster(await ACTIONS[name]());
