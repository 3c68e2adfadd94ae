import { resolve } from "node:path";
import type { Config } from "../../config/config.ts";
import { isLogApart, quoted } from "../etcd/etcd-refusal.ts";

/** The command that restores `source` in the place of this member's data. Its other settings may have secrets, so it names only these. */
export function restoreCommand(config: Config, source: readonly string[]): string {
  const { name, advertisePeerUrls: urls } = config;
  const words = [
    ...["quorate", "restore", ...source, `--data-dir=${resolve(config.dataDir)}`],
    ...(isLogApart(config) ? [`--wal-dir=${resolve(config.walDir)}`] : []),
    `--name=${name}`,
    `--initial-advertise-peer-urls=${urls.join()}`,
    `--initial-cluster=${urls.map((url) => `${name}=${url}`).join()}`,
  ];
  return words.map(quoted).join(" ");
}
