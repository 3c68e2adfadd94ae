/** A server of one member for the workloads, on Node's HTTP/2. It makes one kind of mistake on request. */
import { once } from "node:events";
import * as http2 from "node:http2";
import type { AddressInfo } from "node:net";
import { type Codec, decode, encode } from "../../proto/codec.ts";
import * as pb from "../../proto/generated/etcdserverpb.ts";
import * as mvccpb from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { Rpc } from "../../src/api/rpc.ts";

export type Fault =
  | "refuses puts"
  | "answers puts with nothing"
  | "answers puts twice"
  | "gives revisions again"
  | "gives other values"
  | "gives no values"
  | "denies comparisons"
  | "ignores comparisons"
  | "goes back when it reads"
  | "tells an event twice"
  | "loses events"
  | "promises progress too early"
  | "ends watches"
  | "leaves one key out"
  | "reads the present instead of the past"
  | "lists the past instead of the present"
  | "breaks connections";

export interface FakeServer {
  readonly url: string;
  misbehave(how: Fault): void;
  close(): Promise<void>;
}

const ID = 7n;

interface Watch extends Pick<pb.WatchCreateRequest, "key" | "rangeEnd" | "watchId" | "prevKv"> {
  readonly stream: http2.ServerHttp2Stream;
}

export async function startFakeServer(): Promise<FakeServer> {
  const pairs = new Map<string, mvccpb.KeyValue>();
  /** All versions of each key, the oldest first. Version 0 is a deletion. */
  const versions = new Map<string, mvccpb.KeyValue[]>();
  const watches = new Set<Watch>();
  /** All events, the oldest first. */
  const history: mvccpb.Event[] = [];
  const timers = new Set<NodeJS.Timeout>();
  let leases = 0n;
  const sessions = new Set<http2.ServerHttp2Session>();
  let revision = 1;
  let fault: Fault | undefined;
  /** At which the fault began. */
  let faultRevision = 0;

  const has = (what: Fault): boolean => fault === what;
  const header = (): pb.ResponseHeader => ({ clusterId: 1n, memberId: ID, revision, raftTerm: 2 });

  const put = ({ key, value, lease }: pb.PutRequest): void => {
    if (!(has("gives revisions again") && revision % 2 === 0)) revision++;
    const before = pairs.get(key);
    const pair = mvccpb.KeyValue.create({
      key,
      value: Buffer.from(value),
      createRevision: before?.createRevision ?? revision,
      modRevision: revision,
      version: (before?.version ?? 0) + 1,
      lease,
    });
    pairs.set(key, pair);
    tell(pair, mvccpb.EventEventType.PUT, before);
  };

  /** Returns the number of deleted keys. */
  const remove = (key: string): number => {
    const before = pairs.get(key);
    if (!pairs.delete(key)) return 0;
    tell(mvccpb.KeyValue.create({ key, modRevision: ++revision }), mvccpb.EventEventType.DELETE, before);
    return 1;
  };

  const expire = (lease: bigint): void => {
    for (const { key } of [...pairs.values()].filter((pair) => pair.lease === lease)) remove(key);
  };

  const tell = (pair: mvccpb.KeyValue, type: mvccpb.Event["type"], before: mvccpb.KeyValue | undefined): void => {
    const ofKey = versions.get(pair.key) ?? [];
    versions.set(pair.key, ofKey);
    ofKey.push(pair);
    const prevKv = before === undefined ? Buffer.alloc(0) : encode(mvccpb.KeyValue, before);
    const event = mvccpb.Event.create({ type, kv: encode(mvccpb.KeyValue, pair), prevKv });
    history.push(event);
    for (const watch of watches) if (isWatched(watch, pair.key)) tellWatch(watch, event);
  };

  const tellWatch = ({ watchId, stream, prevKv }: Watch, event: mvccpb.Event): void => {
    if (has("ends watches")) {
      end(stream);
      return;
    }
    if (has("loses events") && revision % 10 === 0) return;
    const told = prevKv ? event : { ...event, prevKv: Buffer.alloc(0) };
    const response = pb.WatchResponse.create({ header: header(), watchId, events: [encode(mvccpb.Event, told)] });
    send(stream, pb.WatchResponse, response);
    if (has("tells an event twice")) send(stream, pb.WatchResponse, response);
  };

  /** The present pair for revision 0. */
  const pairAt = (key: string, at: number): mvccpb.KeyValue | undefined => {
    if (at === 0 || has("reads the present instead of the past")) return pairs.get(key);
    const pair = versions.get(key)?.findLast(({ modRevision }) => modRevision <= at);
    return pair?.version === 0 ? undefined : pair;
  };

  const range = ({ key, rangeEnd, limit, keysOnly, revision: asked }: pb.RangeRequest): pb.RangeResponse => {
    const isLate = has("lists the past instead of the present") && rangeEnd !== "" && asked === 0;
    const at = isLate ? faultRevision : asked;
    const isAsked = (one: string): boolean => one >= key && one < rangeEnd && pairAt(one, at) !== undefined;
    const keys =
      rangeEnd === ""
        ? [key].filter((one) => pairAt(one, at) !== undefined)
        : [...versions.keys()].filter(isAsked).sort();
    if (has("leaves one key out") && keys.length > 1) keys.pop();
    const found = has("gives no values") ? [] : keys.slice(0, limit || keys.length);
    const kvs = found.map((one) => {
      const pair = pairAt(one, at) as mvccpb.KeyValue;
      const value = has("gives other values") ? Buffer.from(pair.value).reverse() : pair.value;
      return encode(mvccpb.KeyValue, { ...pair, value: keysOnly ? Buffer.alloc(0) : value });
    });
    if (has("goes back when it reads")) revision--;
    const [count, more] = found.length === 0 ? [0, false] : [keys.length, found.length < keys.length];
    const shown = isLate ? { ...header(), revision: faultRevision } : header();
    return pb.RangeResponse.create({ header: shown, kvs, count, more });
  };

  const answerPut = (stream: http2.ServerHttp2Stream, request: pb.PutRequest): void => {
    if (has("breaks connections")) {
      for (const session of sessions) session.destroy();
      return;
    }
    if (has("refuses puts")) {
      end(stream, "8", "etcdserver: mvcc: database space exceeded");
      return;
    }
    put(request);
    if (!has("answers puts with nothing")) send(stream, pb.PutResponse, pb.PutResponse.create({ header: header() }));
    if (has("answers puts twice")) send(stream, pb.PutResponse, pb.PutResponse.create({ header: header() }));
    end(stream);
  };

  /** Compares only revisions of changes. */
  const holds = ({ key, targetUnion }: pb.Compare): boolean => {
    const wanted = targetUnion?.kind === "modRevision" ? targetUnion.value : 0;
    const modRevision = pairs.get(key)?.modRevision ?? 0;
    return modRevision === wanted;
  };

  const operate = ({ request }: pb.RequestOp): pb.ResponseOp => {
    switch (request?.kind) {
      case "requestPut":
        put(request.value);
        return { response: { kind: "responsePut", value: pb.PutResponse.create({ header: header() }) } };
      case "requestDeleteRange": {
        const deleted = remove(request.value.key);
        const value = pb.DeleteRangeResponse.create({ header: header(), deleted });
        return { response: { kind: "responseDeleteRange", value } };
      }
      case "requestRange":
        return { response: { kind: "responseRange", value: range(request.value) } };
      default:
        return { response: undefined };
    }
  };

  const txn = ({ compare, success, failure }: pb.TxnRequest) => {
    const succeeded = !has("denies comparisons") && (has("ignores comparisons") || compare.every(holds));
    return { succeeded, responses: (succeeded ? success : failure).map(operate) };
  };

  const grant = ({ ID: wanted, TTL }: pb.LeaseGrantRequest) => {
    const lease = wanted || ++leases;
    timers.add(setTimeout(() => expire(lease), TTL * 1_000));
    return { ID: lease, TTL };
  };

  const answerWatch = (stream: http2.ServerHttp2Stream, { requestUnion }: pb.WatchRequest): void => {
    if (requestUnion?.kind === "progressRequest") {
      const told = { ...header(), revision: has("promises progress too early") ? revision + 5 : revision };
      send(stream, pb.WatchResponse, pb.WatchResponse.create({ header: told, watchId: -1n }));
    }
    if (requestUnion?.kind !== "createRequest") return;
    const { key, rangeEnd, watchId, startRevision, prevKv } = requestUnion.value;
    const watch = { key, rangeEnd, watchId, prevKv, stream };
    watches.add(watch);
    stream.on("close", () => watches.delete(watch));
    send(stream, pb.WatchResponse, pb.WatchResponse.create({ header: header(), watchId, created: true }));
    if (startRevision === 0) return;
    for (const event of history) {
      const { key: changed, modRevision } = decode(mvccpb.KeyValue, event.kv);
      if (modRevision >= startRevision && isWatched(watch, changed)) tellWatch(watch, event);
    }
  };

  const receive = (stream: http2.ServerHttp2Stream, path: string, message: Buffer) => {
    const answer = <Q, A>(rpc: Rpc<Q, A>, respond: (request: Q) => Partial<A>): void => {
      const fields = respond(decode(rpc.request, message));
      send(stream, rpc.response, rpc.response.create({ header: header(), ...fields }));
      if (rpc.stream === "unary") end(stream);
    };
    switch (path) {
      case rpcs.MaintenanceStatus.path:
        return answer(rpcs.MaintenanceStatus, () => ({ leader: ID }));
      case rpcs.KVPut.path:
        return answerPut(stream, decode(pb.PutRequest, message));
      case rpcs.KVTxn.path:
        return answer(rpcs.KVTxn, txn);
      case rpcs.KVRange.path:
        return answer(rpcs.KVRange, range);
      case rpcs.KVCompact.path:
        return answer(rpcs.KVCompact, () => ({}));
      case rpcs.LeaseLeaseGrant.path:
        return answer(rpcs.LeaseLeaseGrant, grant);
      case rpcs.WatchWatch.path:
        return answerWatch(stream, decode(pb.WatchRequest, message));
      default:
        return end(stream, "12", `what is ${path}?`);
    }
  };

  const server = http2.createServer();
  server.on("session", (session) => {
    sessions.add(session);
    session.on("close", () => sessions.delete(session));
  });
  server.on("stream", (stream, headers) => {
    // Of one that its client has cancelled.
    stream.on("error", () => stream.destroy());
    stream.respond({ ":status": 200, "content-type": "application/grpc" }, { waitForTrailers: true });
    let rest: Buffer = Buffer.alloc(0);
    stream.on("data", (chunk: Buffer) => {
      rest = Buffer.concat([rest, chunk]);
      while (rest.length >= 5 && rest.length >= 5 + rest.readUInt32BE(1)) {
        const next = 5 + rest.readUInt32BE(1);
        receive(stream, String(headers[":path"]), rest.subarray(5, next));
        rest = rest.subarray(next);
      }
    });
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    misbehave(how) {
      fault = how;
      faultRevision = revision;
    },
    async close() {
      for (const timer of timers) clearTimeout(timer);
      for (const session of sessions) session.destroy();
      server.close();
      await once(server, "close");
    },
  };
}

function isWatched({ key, rangeEnd }: Watch, changed: string): boolean {
  return rangeEnd === "" ? changed === key : changed >= key && changed < rangeEnd;
}

function send<T>(stream: http2.ServerHttp2Stream, codec: Codec<T>, message: T): void {
  const body = encode(codec, message);
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(body.length, 1);
  if (!stream.destroyed && !stream.writableEnded) stream.write(Buffer.concat([prefix, body]));
}

function end(stream: http2.ServerHttp2Stream, status = "0", detail = ""): void {
  if (stream.destroyed || stream.writableEnded) return;
  stream.on("wantTrailers", () => {
    stream.sendTrailers({ "grpc-status": status, ...(detail === "" ? {} : { "grpc-message": detail }) });
  });
  stream.end();
}
