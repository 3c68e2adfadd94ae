/** What the first word of a command line says without the catalog of commands. src/start.ts needs that before it loads them. */

/** These global flags may stand before the name of a command. Members have no such flags, but `-wal-dir` is no `-w`. */
export const CLIENT_FLAG =
  /^(--(endpoints|write-out|output|hex|user|password|cacert|cert|key|auth-jwt-token|max-recv-bytes|keepalive-time|(command|dial|keepalive)-timeout|insecure-(transport|discovery|skip-tls-verify))(=|$)|-w(?!al-|arning-|atch-))/;

/** If this is false, `subcommandOf` decides. `name` is the name under which this program was called. */
export function isSurelyMember(name: string, [first]: readonly string[]): boolean {
  if (name === "etcdctl" || name === "etcdutl") return false;
  return first === undefined || (/^--?(?!h$|help$)\w/.test(first) && !CLIENT_FLAG.test(first));
}
