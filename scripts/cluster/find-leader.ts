import { Client, credentials } from "@grpc/grpc-js";
import { type Codec, decode, encode } from "../../proto/codec.ts";
import { rpcs } from "../../proto/generated/services.ts";

/** A member that runs on this machine. */
export interface Reachable {
  readonly name: string;
  readonly clientPort: number;
}

/** Asks the members. Returns undefined if none of them leads according to its response within `timeoutMs`. */
export async function findLeader<M extends Reachable>(
  members: readonly M[],
  timeoutMs = 30_000,
): Promise<(M & { readonly term: number }) | undefined> {
  const deadline = Date.now() + timeoutMs;
  for (;;) {
    const claims = await Promise.all(
      members.map(async (member) => {
        const status = await call(member.clientPort, rpcs.MaintenanceStatus, {});
        const leads = status?.header !== undefined && status.leader === status.header.memberId;
        return leads ? [{ ...member, term: status.raftTerm }] : [];
      }),
    );
    // A deposed leader that does not know the new term yet reports an older one.
    const [newest] = claims.flat().sort((a, b) => b.term - a.term);
    if (newest !== undefined || Date.now() > deadline) return newest;
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

/** Whether the member serves a linearizable read, which requires a quorum. */
export async function answersRead(member: Reachable): Promise<boolean> {
  return (await call(member.clientPort, rpcs.KVRange, { key: "\0", countOnly: true })) !== undefined;
}

/** Returns undefined if the member does not respond. */
function call<Request, Response>(
  port: number,
  rpc: { readonly path: string; readonly request: Codec<Request>; readonly response: Codec<Response> },
  request: Partial<Request>,
): Promise<Response | undefined> {
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), { "grpc.use_local_subchannel_pool": 1 });
  return new Promise((resolve) => {
    client.makeUnaryRequest(
      rpc.path,
      (message: Request) => encode(rpc.request, message),
      (bytes: Buffer) => decode(rpc.response, bytes),
      rpc.request.create(request),
      { deadline: Date.now() + 2_000 },
      (error, response) => {
        client.close();
        resolve(error === null ? response : undefined);
      },
    );
  });
}
