import { decode, encode } from "../../../proto/codec.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { REBUILD_METADATA } from "../../api/rebuild-metadata.ts";
import { grpcErrorText, type UnaryRpc } from "../../client/channel.ts";
import { callUnary, metadataOf, openGrpcClient } from "../../client/grpc-client.ts";
import type { TlsContext } from "../../platform/tls/tls-context.ts";

const ANSWER_MS = 10_000;
/** A broken connection is detected after twice this time. */
const KEEPALIVE_MS = 10_000;

/**
 * Reads the state of another member over gRPC (StateSource in datadir/repair/rebuild.ts). `endpoint` is a client URL, or
 * host:port. `secureContext` is for URLs that use TLS. While authentication is enabled, `login` must be that of root.
 */
export function grpcStateSource(
  endpoint: string,
  secureContext: TlsContext,
  login?: { readonly name: string; readonly password: string },
) {
  const client = openGrpcClient(endpoint, {
    secureContext,
    keepaliveMs: KEEPALIVE_MS,
    keepaliveTimeoutMs: KEEPALIVE_MS,
  });
  let token: string | undefined;
  const call = <Request, Response>(rpc: UnaryRpc<Request, Response>, message: Partial<Request>): Promise<Response> =>
    callUnary(client, rpc, message, { timeoutMs: ANSWER_MS, token }).catch((error: unknown) => {
      throw new Error(grpcErrorText(error));
    });
  return {
    endpoint,

    /** Logs in. Must be called before `fetch`. */
    async identify(): Promise<{ readonly clusterId: bigint; readonly memberId: bigint }> {
      if (login !== undefined) token = (await call(rpcs.AuthAuthenticate, login)).token;
      const { header } = await call(rpcs.MaintenanceStatus, {});
      if (header === undefined) throw new Error("it does not say who it is");
      return { clusterId: header.clusterId, memberId: header.memberId };
    },

    /** A request for the list of alarms goes through the log, also in etcd. */
    async commit(): Promise<number> {
      await call(rpcs.MaintenanceAlarm, {});
      return (await call(rpcs.MaintenanceStatus, {})).raftAppliedIndex;
    },

    async *fetch(history: string | undefined): AsyncGenerator<Uint8Array, void, undefined> {
      const metadata = metadataOf(token).clone();
      metadata.set(REBUILD_METADATA, history ?? "unknown");
      const { path, request, response } = rpcs.MaintenanceSnapshot;
      const chunks = client.makeServerStreamRequest(
        path,
        (message: ReturnType<typeof request.create>) => encode(request, message),
        (bytes: Buffer) => decode(response, bytes),
        request.create({}),
        metadata,
      );
      try {
        for await (const { blob } of chunks) yield blob as Uint8Array;
      } catch (error) {
        throw new Error(grpcErrorText(error));
      } finally {
        chunks.cancel();
      }
    },

    close: () => client.close(),
  };
}
