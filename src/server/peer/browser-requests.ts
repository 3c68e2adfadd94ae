import type { IncomingMessage } from "node:http";
import { TLSSocket } from "node:tls";

const ADDRESS_AS_HOST = /^(localhost|[\d.]+|\[[^\]]*\])(:\d+)?$/;
/** Some clients read the members with `Accept-Encoding: identity`, which a page can send too. These paths return no data of clients. */
const PUBLIC_PATHS = ["/members", "/version"];

/**
 * Whether a web page may have sent this request to the peer port, where no password protects the data.
 *
 * A browser sends Origin with every POST. A page can read the response to a GET without that header only by DNS rebinding, which
 * needs a host name and a port without TLS. Members use host names too, so Accept-Encoding tells them apart: Quorate does not
 * send that header, etcd accepts only gzip, and a browser sends another value, which no page can change.
 */
export function isFromWebPage({ url = "", headers, socket }: IncomingMessage): boolean {
  const { origin, host = "", "accept-encoding": encodings = "gzip" } = headers;
  if (origin !== undefined) return true;
  if (PUBLIC_PATHS.includes(url)) return false;
  return encodings !== "gzip" && !ADDRESS_AS_HOST.test(host) && !(socket instanceof TLSSocket);
}
