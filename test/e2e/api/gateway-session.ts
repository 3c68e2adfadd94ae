import { type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import type { GatewayRequest } from "./gateway-requests.ts";

export interface GatewayAnswer {
  readonly status: number | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly lines: readonly unknown[];
}

/** Headers that belong to the connection, or depend on the length of ids. */
export const OWN_HEADERS = ["date", "connection", "keep-alive", "content-length", "transfer-encoding"];
/** Fields that are different in every cluster, that only etcd 3.6 has, or that etcd 3.5 forgets (isLearner). */
const OWN_FIELDS = new Set(
  (
    "cluster_id leader hash hash_revision version dbSize dbSizeInUse raftIndex raftAppliedIndex " +
    "storageVersion dbSizeQuota downgradeInfo remaining_bytes blob peerURLs clientURLs isLearner"
  ).split(" "),
);

/** Sends requests to the JSON gateway of one member, and remembers the values that later requests need. */
export class GatewaySession {
  readonly #endpoint: string;
  readonly #values = new Map<string, string>();

  constructor(endpoint: string) {
    this.#endpoint = endpoint;
  }

  async send({ path, body, method = "POST", headers = {}, lines = Infinity }: GatewayRequest): Promise<GatewayAnswer> {
    const given = Object.entries(headers).map(([name, value]) => [name, this.#filled(value)]);
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const sending = request(`http://${this.#endpoint}${path}`, {
        method,
        headers: Object.fromEntries(given),
        agent: false,
      });
      sending.on("response", resolve);
      sending.on("error", reject);
      sending.end(this.#filled(body));
    });
    const text = await textOf(response, lines);
    this.#remember(text);
    return {
      // Go redirects with 301 or 307, depending on the version that has built etcd.
      status: response.statusCode === 307 ? 301 : response.statusCode,
      headers: Object.fromEntries(Object.entries(response.headers).filter(([name]) => !OWN_HEADERS.includes(name))),
      lines: this.#named(text).split("\n").map(comparable),
    };
  }

  #filled(text: string): string {
    return text.replace(/\$(token|member|self)/g, (name) => this.#values.get(name) ?? name);
  }

  /** Replaces the values by their names, which are the same in every cluster. */
  #named(text: string): string {
    return [...this.#values].reduce((named, [name, value]) => named.replaceAll(value, () => name), text);
  }

  #remember(text: string): void {
    const found = {
      $token: /"token":\s*"([^"]+)"/.exec(text),
      $member: /"member":\s*\{"ID":\s*"(\d+)"/.exec(text),
      $self: /"member_id":\s*"(\d+)"/.exec(text),
    };
    for (const [name, match] of Object.entries(found)) if (match !== null) this.#values.set(name, match[1] as string);
  }
}

async function textOf(response: IncomingMessage, lines: number): Promise<string> {
  let text = "";
  response.setEncoding("utf8");
  for await (const chunk of response) {
    text += chunk;
    if (text.split("\n").length > lines) break;
  }
  return lines === Infinity ? text : text.split("\n").slice(0, lines).join("\n");
}

/** Some builds of etcd add spaces, also without a line break. */
function comparable(line: string): unknown {
  if (!line.startsWith("{")) return line.replace("Temporary Redirect", "Moved Permanently");
  const text = line.replace(/\\u00a0|\u00a0/g, " ");
  return JSON.parse(text, (name, value: unknown) => {
    if (OWN_FIELDS.has(name)) return undefined;
    // Members are in the order of their ids, which are random.
    if (name === "members" && Array.isArray(value)) return value.map((one) => JSON.stringify(one)).sort();
    return value;
  });
}
