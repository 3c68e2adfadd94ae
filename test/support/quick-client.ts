import { call } from "../../bench/call.ts";
import { Connection } from "../../bench/connection.ts";
import { decode, encode } from "../../proto/codec.ts";
import type { Rpc } from "./client.ts";

/** Opens a connection for more small calls than grpc-js can send. */
export function connectQuickly(endpoint: string, token: string | undefined): Promise<Connection> {
  const { hostname, port } = new URL(`http://${endpoint}`);
  return Connection.open(hostname, Number(port), token);
}

export async function callQuickly<Request, Response>(
  connection: Connection,
  rpc: Rpc<Request, Response>,
  request: Partial<Request>,
): Promise<Response> {
  return decode(rpc.response, await call(connection, rpc.path, encode(rpc.request, rpc.request.create(request))));
}
