/**
 * The data of `quorate restore --drill` runs alone, whatever its settings say. The data decides this, and not a flag, because the
 * settings of a drill are usually a copy of those of a member of production.
 */
import { existsSync } from "node:fs";
import { labelOf, type Settings } from "./settings.ts";

/** The name of a marker file in `member/`. */
export const DRILL_MARK = "drill";

/** These settings lead to the members, the archive, the files or the monitoring of production. */
const OF_PRODUCTION = [
  /^(join|discovery|initial-cluster)(-|$)/,
  /^(replica|standby|cluster-size|stop-wait|heal|force-new-cluster)$/,
  /^(archive|audit-log)(-|$)/,
  /^(wal-dir|listen-metrics-urls|socket-reuse-port)$/,
];

export const hasDrillData = (dataDir: string): boolean => existsSync(`${dataDir}/member/${DRILL_MARK}`);

export function withoutProduction(settings: Settings, warnings: string[]): Settings {
  const isIgnored = (name: string): boolean => OF_PRODUCTION.some((names) => names.test(name));
  const ignored = [...settings].filter(([name]) => isIgnored(name)).map(([, setting]) => labelOf(setting));
  const ignoring = ignored.length > 0 ? `. It ignores ${ignored.join(", ")}` : "";
  warnings.push(`this member has the data of a drill, so it has no peer port and no archive${ignoring}`);
  return new Map([...settings].filter(([name]) => !isIgnored(name)));
}
