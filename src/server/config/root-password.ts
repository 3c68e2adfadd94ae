/** Finds the password with which a new cluster enables authentication. */
import { ConfigError } from "./flag-values.ts";
import { readSecret } from "./secret-file.ts";
import type { Environment } from "./sources.ts";

/** bcrypt ignores the rest of a longer password. */
export const MAX_PASSWORD_BYTES = 72;

/** Returns the password, or throws ConfigError. As a function, it cannot get into a log along with other settings. */
export type RootPassword = () => string;

/** `file` is --root-password-file. The variables also count beside --config-file, or the cluster would stay open. */
export function rootPasswordOf(file: string, env: Environment, warnings: string[]): RootPassword | undefined {
  const path = file || env["ETCD_ROOT_PASSWORD_FILE"];
  const given = env["ETCD_ROOT_PASSWORD"];
  if (path) {
    if (given) warnings.push("ETCD_ROOT_PASSWORD is ignored, because --root-password-file is set");
    return () => checked(readSecret("root-password-file", path), `--root-password-file ${path}`);
  }
  if (!given) return undefined;
  if (isRunByBitnami(env)) {
    warnings.push("ETCD_ROOT_PASSWORD is left to Bitnami's scripts, because ETCD_DAEMON_USER is set");
    return undefined;
  }
  return () => checked(given, "ETCD_ROOT_PASSWORD");
}

/** Bitnami's scripts set this variable. They add root themselves, and fail if authentication is enabled before that. */
export function isRunByBitnami(env: Environment): boolean {
  return Boolean(env["ETCD_DAEMON_USER"]);
}

/** An invisible character would lock the operator out of the new cluster. */
function checked(text: string, source: string): string {
  const password = text.replace(/[\r\n]\s*$/, "");
  const refusal = (why: string): ConfigError => new ConfigError(`${source}: the password ${why}`);
  if (password.trim() === "") throw refusal("is empty: set one");
  if (/[\r\n]/.test(password)) throw refusal("has several lines: keep only one");
  if (password.trim() !== password) throw refusal("begins or ends with white space: remove that");
  if (/[\p{Cc}\p{Cf}\ufffd]/u.test(password))
    throw refusal("has an invisible or invalid character: retype it in UTF-8");
  if (Buffer.byteLength(password) > MAX_PASSWORD_BYTES)
    throw refusal(`has over ${MAX_PASSWORD_BYTES} bytes: shorten it`);
  return password;
}
