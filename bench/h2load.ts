/** Sends one gRPC request again and again with h2load, which takes far less CPU time than a client library. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { promisify } from "node:util";
import { encode } from "../proto/codec.ts";
import type { Rpc } from "../test/support/client.ts";

/** The frame of a message, and a header with two random ids. */
const HEADER_BYTES = 29;

export interface RepeatedCall {
  readonly path: string;
  readonly bodyFile: string;
  /** No successful response is shorter. */
  readonly responseBytes: number;
}

export function repeatedCall<Request>(
  rpc: Rpc<Request, unknown>,
  request: Partial<Request>,
  bodyFile: string,
  valueBytes = 0,
): RepeatedCall {
  const message = encode(rpc.request, rpc.request.create(request));
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  writeFileSync(bodyFile, Buffer.concat([head, message]));
  return { path: rpc.path, bodyFile, responseBytes: HEADER_BYTES + valueBytes };
}

export interface Load {
  readonly connections: number;
  /** On each connection. */
  readonly callers: number;
  readonly seconds: number;
}

/** Returns the number of responses. h2load reads no status of gRPC, so this checks the size of the messages, which an error lacks. */
export async function h2load(
  endpoint: string,
  { path, bodyFile, responseBytes }: RepeatedCall,
  load: Load,
): Promise<number> {
  const { stdout } = await promisify(execFile)("h2load", [
    ...[`--clients=${load.connections}`, `--max-concurrent-streams=${load.callers}`],
    ...[`--duration=${Math.round(load.seconds * 1_000)}ms`, `--data=${bodyFile}`],
    ...["--header=content-type: application/grpc", "--header=te: trailers", `http://${endpoint}${path}`],
  ]);
  const [, count, failed] = /(\d+) succeeded, (\d+) failed/.exec(stdout) ?? [];
  const dataBytes = Number(/\((\d+)\) data/.exec(stdout)?.[1]);
  if (failed !== "0" || !(dataBytes >= responseBytes * Number(count)))
    throw new Error(`requests have failed:\n${stdout}`);
  return Number(count);
}
