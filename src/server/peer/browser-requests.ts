import type { IncomingHttpHeaders } from "node:http";

const ADDRESS_AS_HOST = /^(localhost|[\d.]+|\[[^\]]*\])(:\d+)?$/;

/**
 * Whether a web page may have sent this request to the peer port, where no password protects the data. A browser sends Origin
 * with every POST. A page can read the response to a GET without that header only by DNS rebinding, and the request then has
 * the page's host name. Members have host names too, but unlike browsers they never send Accept-Language.
 */
export function isFromWebPage({ origin, host = "", "accept-language": languages }: IncomingHttpHeaders): boolean {
  return origin !== undefined || (languages !== undefined && !ADDRESS_AS_HOST.test(host));
}
