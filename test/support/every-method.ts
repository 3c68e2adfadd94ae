/** Calls each method of the API with a request that is valid, so that only the permission of the caller decides. */
import { once } from "node:events";
import { PutRequest, WatchCreateRequest } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { ApiClient, Rpc, ServiceError } from "./client.ts";

export type MethodName = keyof typeof rpcs;
export const METHOD_NAMES = Object.keys(rpcs) as MethodName[];

const put = { request: { kind: "requestPut", value: PutRequest.create({ key: "k" }) } };
/** Each message takes the fields that it has. */
const FIELDS = {
  ...{ key: "k", name: "root", user: "root", role: "root", password: "wrong", TTL: 60, ID: 7n, success: [put] },
  ...{ peerURLs: ["http://127.0.0.1:1"], leader: { name: "n", key: "k", rev: 1, lease: 7n } },
  perm: { permType: 0, key: "k", rangeEnd: "" },
};
const WATCH = { requestUnion: { kind: "createRequest", value: WatchCreateRequest.create({ key: "k" }) } };

/** Resolves with the text of the error, or with "ok". A stream is closed after its first response. */
export async function outcomeOf(client: ApiClient, name: MethodName): Promise<string> {
  const rpc = rpcs[name] as Rpc<object, object>;
  try {
    if (rpcs[name].stream === "unary") await client.unary(rpc, FIELDS);
    else {
      const call = client.bidi(rpc);
      call.write(rpc.request.create(name === "WatchWatch" ? WATCH : FIELDS));
      if (rpcs[name].stream === "serverStream") call.end();
      const [response] = await once(call, "data");
      call.on("error", () => undefined).cancel();
      if (response.cancelReason) return response.cancelReason.replace(/.* desc = /, "");
    }
    return "ok";
  } catch (error) {
    return (error as ServiceError).details;
  }
}
