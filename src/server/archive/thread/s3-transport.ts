/** Carries the requests of the SDK, directly or through a proxy, and records what the SDK does not report about them. */
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import * as tls from "node:tls";
import { NodeHttpHandler } from "@smithy/node-http-handler";
import { HttpProxyAgent } from "http-proxy-agent";
import { HttpsProxyAgent } from "https-proxy-agent";
import { isUrl } from "../../../platform/network/is-url.ts";
import { bypassesProxy } from "../../../platform/network/no-proxy.ts";
import { allowUnreadHandshake } from "../../../platform/tls/unread-handshake.ts";

const CONNECT_MS = 10_000;
const SILENCE_MS = 30_000;
/** A page of 1,000 names has less than 2 MB. */
const DOCUMENT_BYTES = 8 << 20;

/** The latest request of a call, and as much of its answer as has arrived. */
export interface Exchange {
  readonly isDownload: boolean;
  /** The method and the URL, without credentials and query. */
  request?: string;
  proxySetting?: string | undefined;
  answer?: { readonly status: number; readonly headers: Readonly<Record<string, string>>; text: string } | undefined;
}

/** An answer that no bucket gives. The message continues "answers 200 OK, but". */
export class WrongAnswerError extends Error {}

/** By the abort signal of the call, which is all that the SDK passes on. Its own requests for credentials have none. */
export const exchanges = new WeakMap<object, Exchange>();
/** Connections outlive the client, which is replaced after a failure. */
const handlers = new Map<string, NodeHttpHandler>();

export function transport(ca: string[]): Pick<NodeHttpHandler, "handle"> {
  const trust = createHash("sha256").update(ca.join()).digest("hex");
  return {
    async handle(request, options) {
      const { method, protocol, hostname, port, path } = request;
      const exchange: Exchange = exchanges.get(options?.abortSignal ?? {}) ?? { isDownload: false };
      exchange.request = `${method} ${protocol}//${hostname}${port ? `:${port}` : ""}${path}`;
      exchange.answer = undefined;
      exchange.proxySetting = proxySettingFor(protocol === "https:", hostname, port);
      const key = `${exchange.proxySetting} ${trust}`;
      const handler = handlers.get(key) ?? createHandler(exchange.proxySetting, ca);
      handlers.set(key, handler);
      const { response } = await handler.handle(request, options);
      exchange.answer = { status: response.statusCode, headers: response.headers, text: "" };
      if (exchange.isDownload && response.statusCode < 300) return { response };
      const document = await readDocument(response.body);
      exchange.answer.text = document.toString();
      response.body = Readable.from(document);
      return { response };
    },
  };
}

/** The SDK fetches the credentials of a container with a handler of its own, which trusts the default CAs of this thread. */
export function trustForContainerCredentials(ca: string[]): void {
  if (!/^https:/i.test(process.env["AWS_CONTAINER_CREDENTIALS_FULL_URI"] ?? "")) return;
  // Node has this function since version 22.19.
  const { setDefaultCACertificates } = tls as { setDefaultCACertificates?: (pems: string[]) => void };
  setDefaultCACertificates?.(ca);
}

async function readDocument(body: Readable): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of body) {
    length += chunk.length;
    if (length > DOCUMENT_BYTES) throw new WrongAnswerError(`with more than ${DOCUMENT_BYTES >> 20} MiB`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

function proxySettingFor(isSecure: boolean, hostname: string, port = isSecure ? 443 : 80): string | undefined {
  const names = isSecure ? ["https_proxy", "HTTPS_PROXY"] : ["http_proxy", "HTTP_PROXY"];
  const setting = names.find((name) => process.env[name]?.trim());
  // The name of the bucket may be in front of localhost.
  const host = hostname.replace(/^\[|\]$|^.*\.(?=localhost$)/g, "");
  return setting && !bypassesProxy({ host, port }, process.env) ? setting : undefined;
}

function createHandler(proxySetting: string | undefined, ca: string[]): NodeHttpHandler {
  const timeouts = { connectionTimeout: CONNECT_MS, socketTimeout: SILENCE_MS };
  // With the option `ca`, each connection would parse all CAs of the system again.
  const options = { keepAlive: true, secureContext: tls.createSecureContext({ ca, allowPartialTrustChain: true }) };
  if (proxySetting === undefined) return new NodeHttpHandler({ ...timeouts, httpsAgent: options });
  const value = process.env[proxySetting]?.trim() ?? "";
  const url = value.includes("://") ? value : `http://${value}`;
  if (!/^https?:/i.test(url) || !isUrl(url)) throw new Error("the proxy has no URL with http:// or https://");
  const httpsAgent = new HttpsProxyAgent(url, { ...options, timeout: SILENCE_MS });
  // The options of the constructor apply only to the connection to the proxy.
  Object.assign(httpsAgent.options, options);
  const httpAgent = new HttpProxyAgent(url, options);
  // Without this option, the agent guesses the protocol from the call stack. It then stores a free tunnel under another name than
  // the next request looks for, and never uses that tunnel again.
  Object.assign(httpsAgent.options, { secureEndpoint: true });
  // Unlike Node's own agents, these give a new socket to its request only after it has connected.
  const agents: Pick<typeof httpsAgent, "connect">[] = [httpsAgent, httpAgent];
  for (const agent of agents) {
    const connect = agent.connect.bind(agent);
    agent.connect = (request, target) => connect(request, target).then(allowUnreadHandshake);
  }
  return new NodeHttpHandler({ ...timeouts, httpsAgent, httpAgent });
}
