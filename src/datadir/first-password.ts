import type { Disk } from "../../storage/disk/disk.ts";
import type { Config } from "../config/config.ts";
import { ConfigError } from "../config/flag-values.ts";
import type { RootPassword } from "../config/root-password.ts";
import type { Logger } from "../platform/logging/log.ts";

/**
 * Reads the password of root once, because its file may be a pipe. A bad one stops a new member before it creates data. A member
 * with data seldom needs it, and fails only then.
 */
export async function openRootPassword(config: Config, disk: Disk, log: Logger): Promise<RootPassword | undefined> {
  try {
    const password = config.rootPassword?.();
    return password === undefined ? undefined : () => password;
  } catch (error) {
    const hasLog = (await disk.list(config.walDir)).some((name) => name.endsWith(".wal"));
    if (!hasLog || !(error instanceof ConfigError)) throw error;
    log.warn({ error: error.message }, "the root password cannot be used; only a new member needs it");
    return () => {
      throw error;
    };
  }
}
