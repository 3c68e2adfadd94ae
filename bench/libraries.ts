/** Compares the CPU time of Quorate's gRPC server and codecs with grpc-js and protobufjs: node --import tsx bench/libraries.ts */
import assert from "node:assert";
import { fork } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { fileURLToPath } from "node:url";
import { Client, credentials } from "@grpc/grpc-js";
import protobuf from "protobufjs";
import { decode, encode } from "../proto/codec.ts";
import { PutRequest, RangeResponse } from "../proto/generated/etcdserverpb.ts";
import { rpcs } from "../proto/generated/services.ts";
import { unary } from "../src/api/rpc.ts";
import { Observer } from "../src/platform/metrics/observer.ts";
import { createNodeEnv } from "../src/platform/node-env.ts";
import { Http2Server, http2Defaults } from "../src/server/client-port/rpc/http2/http2-server.ts";
import { openGrpcJsReference } from "../test/server/client-port/rpc/grpc-js-reference.ts";
import { median } from "./judge.ts";

const CALLERS = 100;
const CALLS = 5_000;
const MESSAGES = 200_000;

/** Prints the median of five rounds, in CPU time of this process. */
async function measure(name: string, operations: number, round: () => unknown): Promise<void> {
  const costs: number[] = [];
  while (costs.length < 5) {
    const before = process.cpuUsage();
    await round();
    const { user, system } = process.cpuUsage(before);
    costs.push((user + system) / operations);
  }
  console.log(`${name}: ${median(costs)?.toFixed(2)} µs`);
}

async function compareCodecs(): Promise<void> {
  const schema = protobuf.loadSync(fileURLToPath(new URL("../proto/etcdserverpb.proto", import.meta.url)));
  const type = schema.lookupType("PutRequest");
  const bytes = encode(PutRequest, PutRequest.create({ key: "/services/web", value: Buffer.alloc(256, 1), lease: 7n }));
  const codecs = {
    Quorate: () => encode(PutRequest, decode(PutRequest, bytes)),
    protobufjs: () => type.encode(type.decode(bytes)).finish(),
  };
  for (const [name, recode] of Object.entries(codecs)) {
    assert(bytes.equals(recode()));
    await measure(`decode and encode a put, ${name}`, MESSAGES, () => {
      for (let i = 0; i < MESSAGES; i++) recode();
    });
  }
}

async function compareServers(): Promise<void> {
  const handlers = [unary(rpcs.KVRange, async () => RangeResponse.create({ count: 1 }))];
  const limits = { ...http2Defaults, maxReceiveBytes: 1_024, maxConcurrentStreams: 1_000 };
  const own = new Http2Server(handlers, { ...limits, env: createNodeEnv(), logger: console, observer: new Observer() });
  const listener = createServer({ noDelay: true }, (socket) => own.accept(socket, () => undefined));
  await once(listener.listen(0, "127.0.0.1"), "listening");
  const reference = await openGrpcJsReference(handlers, limits.maxReceiveBytes);
  const ports = { Quorate: (listener.address() as AddressInfo).port, "grpc-js": reference.port };
  for (const [name, port] of Object.entries(ports)) {
    await measure(`serve a call, ${name}`, CALLS, async () => {
      assert.deepEqual(await once(fork(fileURLToPath(import.meta.url), [`${port}`]), "exit"), [0, null]);
    });
  }
  listener.close();
  reference.close();
}

async function sendCalls(port: string): Promise<void> {
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), { "grpc.enable_http_proxy": 0 });
  const same = (bytes: Buffer) => bytes;
  const call = () =>
    new Promise((resolve, reject) =>
      client.makeUnaryRequest(rpcs.KVRange.path, same, same, Buffer.alloc(0), (error, response) =>
        error ? reject(error) : resolve(response),
      ),
    );
  for (let sent = 0; sent < CALLS; sent += CALLERS) await Promise.all(Array.from({ length: CALLERS }, call));
  client.close();
}

const [port] = process.argv.slice(2);
if (port === undefined) {
  await compareCodecs();
  await compareServers();
} else await sendCalls(port);
