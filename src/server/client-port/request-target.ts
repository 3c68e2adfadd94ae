import { posix } from "node:path";

/** Clients behind a proxy send the whole URL (RFC 9112 §3.2.2). Returns its path and query. */
export function originFormOf(target: string): string {
  const rest = target.replace(/^https?:\/\/[^/?#]*/i, "");
  return rest === target || rest.startsWith("/") ? rest : `/${rest}`;
}

/**
 * Returns the place to which etcd redirects a request whose path has empty segments or dots. A client gets such a path when it
 * appends "/v3/..." to an address that ends with a slash. Undefined if the path is clean.
 */
export function movedTo(target: string): string | undefined {
  const [path, query] = splitTarget(target);
  if (!/\/[/.]|%2[ef]/i.test(path)) return undefined;
  const decoded = decodedOf(path);
  if (decoded === undefined) return undefined;
  const clean = posix.normalize(decoded);
  if (clean === decoded) return undefined;
  // A backslash would make a browser read the next word as a host. It is encoded, too.
  const encoded = encodeURI(clean).replace(/[?#]/g, encodeURIComponent);
  return encoded + query;
}

export function splitTarget(target: string): readonly [path: string, query: string] {
  const at = target.indexOf("?");
  return at < 0 ? [target, ""] : [target.slice(0, at), target.slice(at)];
}

export function decodedOf(path: string): string | undefined {
  try {
    return decodeURIComponent(path);
  } catch {
    return undefined;
  }
}
