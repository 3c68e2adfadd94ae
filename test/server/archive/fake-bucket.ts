/** A bucket in memory, on loopback, that ends with its test. It does not check signatures. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { buffer } from "node:stream/consumers";
import { onTestFinished, vi } from "vitest";
import type { Certificate } from "../../support/certificates.ts";
import { freePort } from "../../support/ports.ts";

export interface Request {
  readonly kind: "list" | "get" | "put" | "delete" | "begin" | "part" | "complete" | "abort";
  readonly bucket: string;
  readonly key: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export interface Answer {
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Buffer;
  /** The connection ends after this many bytes of the body. */
  readonly breaksAt?: number;
}

/** `serve` carries out the request and returns the right answer. A fault that returns undefined never answers. */
export type Fault = (request: Request, serve: () => Answer) => Answer | undefined;

const BUCKET = "backups";
const KINDS: Readonly<Record<string, readonly [Request["kind"], Request["kind"]]>> = {
  PUT: ["put", "part"],
  POST: ["begin", "complete"],
  DELETE: ["delete", "abort"],
};

const xml = (fields: object): string =>
  Object.entries(fields)
    .map(([name, value]) => (value === undefined ? "" : `<${name}>${value}</${name}>`))
    .join("");
const etagOf = (bytes: Buffer): string => `"${createHash("md5").update(bytes).digest("hex")}"`;

export const refusal = (status: number, Code: string, more: object = {}): Answer => ({
  status,
  body: xml({ Error: xml({ Code, ...more }) }),
});

/** Replaces all variables for AWS and proxies until the test ends. */
export function useVariables(env: Readonly<Record<string, string>>): void {
  for (const name of Object.keys(process.env)) if (/^AWS_|^(https?|no)_proxy$/i.test(name)) vi.stubEnv(name, undefined);
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
}

export class FakeBucket {
  readonly url = `s3://${BUCKET}/prod`;
  readonly port: number;
  /** The variables that members and commands need. */
  readonly env;
  readonly objects = new Map<string, Buffer>();
  readonly requests: Request[] = [];
  readonly #parts = new Map<string, Buffer[]>();
  pageSize = 1_000;
  fault: Fault | undefined;

  private constructor(scheme: string, port: number) {
    this.port = port;
    this.env = {
      AWS_ENDPOINT_URL: `${scheme}://127.0.0.1:${port}`,
      AWS_ACCESS_KEY_ID: "id-of-the-test",
      AWS_SECRET_ACCESS_KEY: "secret-of-the-test",
      AWS_CONFIG_FILE: "/dev/null",
      AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
      AWS_EC2_METADATA_DISABLED: "true",
    };
  }

  static async start(certificate?: Certificate): Promise<FakeBucket> {
    const bucket = new FakeBucket(certificate ? "https" : "http", await freePort());
    const accept = (message: IncomingMessage, response: ServerResponse): void =>
      void buffer(message).then(
        (body) => bucket.#answer(message, body, response),
        () => response.destroy(),
      );
    const server = certificate ? createTlsServer(certificate, accept) : createServer(accept);
    await once(server.listen(bucket.port, "127.0.0.1"), "listening");
    onTestFinished(() => server.close().closeAllConnections());
    return bucket;
  }

  #answer({ url = "", method = "", headers }: IncomingMessage, body: Buffer, response: ServerResponse): void {
    const { pathname, searchParams: query } = new URL(url, "http://localhost");
    const [, bucket = "", ...path] = decodeURIComponent(pathname).split("/");
    const key = path.join("/");
    const kind = KINDS[method]?.[query.has("uploadId") ? 1 : 0] ?? (key === "" ? "list" : "get");
    const request = { kind, bucket, key, query, headers, body };
    this.requests.push(request);
    const answer = this.fault ? this.fault(request, () => this.#serve(request)) : this.#serve(request);
    if (answer === undefined) return;
    const bytes = Buffer.from(answer.body ?? "");
    response.writeHead(answer.status ?? 200, { "content-length": bytes.length, ...answer.headers });
    if (answer.breaksAt === undefined) response.end(bytes);
    else response.write(bytes.subarray(0, answer.breaksAt), () => response.socket?.end());
  }

  #serve({ kind, bucket, key, query, headers, body }: Request): Answer {
    if (bucket !== BUCKET) return refusal(404, "NoSuchBucket");
    const parts = this.#parts.get(key) ?? [];
    switch (kind) {
      case "list":
        return this.#list(query);
      case "get":
        return this.#get(key, headers.range);
      case "put":
        this.objects.set(key, body);
        return { headers: { etag: etagOf(body) } };
      case "begin":
        this.#parts.set(key, []);
        return { body: xml({ InitiateMultipartUploadResult: xml({ UploadId: this.requests.length }) }) };
      case "part":
        parts[Number(query.get("partNumber")) - 1] = body;
        return { headers: { etag: etagOf(body) } };
      case "complete":
        this.objects.set(key, Buffer.concat(parts));
        return { body: xml({ CompleteMultipartUploadResult: xml({ Key: key }) }) };
      default:
        (kind === "abort" ? this.#parts : this.objects).delete(key);
        return { status: 204 };
    }
  }

  #get(key: string, range: string | undefined): Answer {
    const body = this.objects.get(key);
    if (body === undefined) return refusal(404, "NoSuchKey");
    const etag = etagOf(body);
    if (range === undefined) return { headers: { etag }, body };
    const from = Number.parseInt(range.slice("bytes=".length), 10);
    const headers = { etag, "content-range": `bytes ${from}-${body.length - 1}/${body.length}` };
    return { status: 206, headers, body: body.subarray(from) };
  }

  #list(query: URLSearchParams): Answer {
    const [Prefix, isSecondVersion] = [query.get("prefix") ?? "", query.has("list-type")];
    const start = isSecondVersion ? query.get("continuation-token") || query.get("start-after") : query.get("marker");
    const rows = new Map<string, string>();
    for (const Key of [...this.objects.keys()].sort()) {
      const folder = Key.slice(0, Key.indexOf("/", Prefix.length) + 1);
      if (!Key.startsWith(Prefix) || (folder || Key) <= (start ?? "")) continue;
      rows.set(folder || Key, xml(folder ? { CommonPrefixes: xml({ Prefix: folder }) } : { Contents: xml({ Key }) }));
    }
    const page = [...rows].slice(0, this.pageSize);
    const IsTruncated = page.length < rows.size;
    const counts = { KeyCount: page.length, NextContinuationToken: IsTruncated ? page.at(-1)?.[0] : undefined };
    const head = xml({ Name: BUCKET, Prefix, IsTruncated, ...(isSecondVersion && counts) });
    return { body: xml({ ListBucketResult: head + page.map(([, row]) => row).join("") }) };
  }
}
