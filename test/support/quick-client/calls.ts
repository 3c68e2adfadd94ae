import { decode, encode } from "../../../proto/codec.ts";
import type { Rpc } from "../client.ts";
import { Connection, OK } from "./connection.ts";

/** Opens a connection for more small calls than grpc-js can send. */
export function connectQuickly(endpoint: string, token: string | undefined): Promise<Connection> {
  const { hostname, port } = new URL(`http://${endpoint}`);
  return Connection.open(hostname, Number(port), token);
}

/** Rejects if the call fails. */
export function call(connection: Connection, path: string, message: Buffer): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    let body = Buffer.alloc(0);
    connection.unary(path, message, {
      message(bytes, start, end) {
        body = Buffer.from(bytes.subarray(start, end));
      },
      ended(status, detail) {
        if (status === OK) resolve(body);
        else reject(new Error(`${status} ${detail}`));
      },
    });
  });
}

export async function callQuickly<Request, Response>(
  connection: Connection,
  rpc: Rpc<Request, Response>,
  request: Partial<Request>,
): Promise<Response> {
  return decode(rpc.response, await call(connection, rpc.path, encode(rpc.request, rpc.request.create(request))));
}
