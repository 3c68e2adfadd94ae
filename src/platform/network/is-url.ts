/** Like `URL.canParse`, which in Node 20 refuses host names such as bücher.example once its caller is optimized. */
export function isUrl(text: string): boolean {
  try {
    new URL(text);
    return true;
  } catch {
    return false;
  }
}

export type UrlParts = Pick<URL, "protocol" | "hostname" | "port" | "username" | "password">;

const UP_TO_PORT = /^https?:\/\/(?:[^/?#]*@)?([^/?#:@]+)/i;
const MISTYPED_IP_ADDRESS = /^\d+\.[\d.]*$/;
const LAST_LABEL = ".name";

/**
 * Returns undefined if the text is not a URL. The URL standard takes a host that ends with a number for an IPv4 address, and so
 * refuses etcd.1 or a container's id of digits. This function accepts them as host names, as etcd does.
 */
export function parseUrl(text: string): UrlParts | undefined {
  if (isUrl(text)) return new URL(text);
  const [start, host = ""] = UP_TO_PORT.exec(text) ?? [];
  if (start === undefined || MISTYPED_IP_ADDRESS.test(host)) return undefined;
  const named = start + LAST_LABEL + text.slice(start.length);
  if (!isUrl(named)) return undefined;
  const { protocol, hostname, port, username, password } = new URL(named);
  return { protocol, hostname: hostname.slice(0, -LAST_LABEL.length), port, username, password };
}
