/** What only threads can get wrong. The suite `threads` runs the other tests of the client port with them. */
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import type { Worker } from "node:worker_threads";
import { afterAll, expect, onTestFinished, test } from "vitest";
import type { AuditLine } from "../../../src/platform/logging/audit-line.ts";
import { Listener } from "../../../src/platform/network/listener.ts";
import { RelayedSocket } from "../../../src/platform/network/threads/relayed-socket.ts";
import { createNodeEnv } from "../../../src/platform/node-env.ts";
import { commonNameOf, isEncrypted } from "../../../src/platform/tls/identity.ts";
import { recordingLogger } from "../../client-port/rpc/harness.ts";
import { startForTest } from "../../support/fixtures.ts";
import { createSecured, tlsConfigOf } from "../../support/secured.ts";
import { until } from "../../support/until.ts";

const MIB = 1 << 20;
/** More than the kernel holds for a connection on the loopback interface. */
const LARGE = randomBytes(48 * MIB);
const hashOf = (bytes: Buffer): string => createHash("sha1").update(bytes).digest("hex");
const secured = createSecured();
afterAll(() => secured.files.remove());

async function open(threads = { count: 1, isForced: true }) {
  const workers: Worker[] = [];
  const onWorker = (worker: Worker): void => void workers.push(worker);
  process.on("worker", onWorker);
  const logger = recordingLogger();
  const denials: AuditLine[] = [];
  const crl = { flag: "client-crl-file", path: secured.files.text("list.crl", secured.authority.revoke()) };
  const listener = new Listener({
    endpoint: "client",
    maxConnections: 1_000,
    handshakeTimeoutMs: 60_000,
    tls: { files: secured.open(logger, { files: { ...tlsConfigOf(secured.paths).files, crl } }) },
    auditLog: { dropped: 0, write: (line) => void denials.push(line), writePut: () => undefined },
    env: createNodeEnv(),
    logger,
    threads,
  });
  onTestFinished(async () => {
    process.off("worker", onWorker);
    await listener.close();
  });
  const served: Socket[] = [];
  const addresses = await listener.listen(["http://127.0.0.1:0", "https://127.0.0.1:0"], (one) => served.push(one));
  const [plainPort = 0, securePort = 0] = addresses.map((address) => (address.kind === "tcp" ? address.port : 0));
  const dial = (isSecure: boolean): Socket => {
    const shown = { ca: secured.authority.cert, cert: secured.client.cert, key: secured.client.key };
    const client = isSecure ? connectTls(securePort, "127.0.0.1", shown) : connect(plainPort, "127.0.0.1");
    onTestFinished(() => void client.destroy());
    // The tests check that the connection closes, with or without a reset.
    return client.on("error", () => undefined);
  };
  const pair = async (isSecure = false) => {
    const client = dial(isSecure);
    const position = served.length;
    await until(() => served.length > position);
    return { client, server: served[position] as Socket };
  };
  return { listener, logger, denials, workers, served, dial, pair };
}

const closed = (socket: Socket): Promise<unknown> => new Promise((resolve) => socket.once("close", resolve).resume());

/** Sends bytes through the thread and back. */
async function roundTrip({ client, server }: { client: Socket; server: Socket }): Promise<void> {
  client.write("ping");
  server.write((await once(server, "data"))[0]);
  expect(String((await once(client, "data"))[0])).toBe("ping");
}

test.each([false, true])("a pause stops the client, and no byte is lost (TLS: %s)", async (isSecure) => {
  const { pair } = await open();
  const [{ client, server }, other] = [await pair(isSecure), await pair()];
  server.pause();
  client.end(LARGE);
  await until(() => server.readableLength > 0);
  for (let i = 0; i < 200; i++) await roundTrip(other);
  expect(server.readableLength).toBeLessThan(MIB);
  expect(client.writableLength).toBeGreaterThan(0);
  const chunks: Buffer[] = [];
  server.on("data", (chunk: Buffer) => {
    chunks.push(chunk);
    server.pause();
    setImmediate(() => server.resume());
  });
  await once(server.resume(), "end");
  expect(hashOf(Buffer.concat(chunks))).toBe(hashOf(LARGE));
});

test.each([false, true])("unread output counts, and delays no other client (TLS: %s)", async (isSecure) => {
  const { pair } = await open();
  const [{ client, server }, other] = [await pair(isSecure), await pair()];
  for (let at = 0; at < LARGE.length; at += 4_096) server.write(LARGE.subarray(at, at + 4_096));
  for (let i = 0; i < 200; i++) await roundTrip(other);
  expect(server.writableNeedDrain).toBe(true);
  expect(server.writableLength).toBeGreaterThan(LARGE.length / 2);
  server.destroySoon();
  expect(hashOf(await buffer(client))).toBe(hashOf(LARGE));
});

test("finished writes arrive although the listener closes at once, which ends its thread", async () => {
  const { pair, listener, workers } = await open();
  const { client, server } = await pair(true);
  const received = buffer(client);
  for (const word of ["one ", "two ", "three"]) server.write(word);
  expect(server.writableLength).toBe(0);
  await listener.close();
  expect(workers.map(({ threadId }) => threadId)).toEqual([-1]);
  expect(String(await received)).toBe("one two three");
});

test("a new thread knows the last valid revocation list, and its denials reach the audit log", async () => {
  const { pair, dial, denials, workers, served } = await open({ count: 2, isForced: true });
  const { server, client } = await pair(true);
  expect([isEncrypted(server), commonNameOf(server), server.remotePort]).toEqual([true, "client", client.localPort]);
  await pair();
  for (const list of [secured.authority.revoke(secured.client), "damaged"]) {
    secured.files.text("list.crl", list);
    const before = denials.length;
    await closed(dial(true));
    await until(() => denials.length > before);
    await workers.shift()?.terminate();
  }
  await until("a third thread has started", async () => {
    await closed(dial(true));
    return workers.length > 0;
  });
  expect(served).toHaveLength(2);
  for (const denial of denials) expect(denial).toMatchObject({ error: expect.stringContaining("is revoked") });
});

test("a thread that dies costs only its connections, and is replaced", async () => {
  const { pair, workers, logger, listener } = await open({ count: 2, isForced: true });
  const [lost, kept] = [await pair(true), await pair(true)];
  await Promise.all([closed(lost.client), closed(lost.server), workers[0]?.terminate()]);
  expect(listener.connectionCount).toBe(1);
  expect(logger.lines.filter(({ level }) => level === "error")).toMatchObject([{ fields: { connections: 1 } }]);
  await roundTrip(kept);
  await until("a third thread has started", async () => {
    await roundTrip(await pair());
    return workers.length === 3;
  });
});

test("a few connections start no thread, and many do", async () => {
  const { pair, dial, served, workers } = await open({ count: 1, isForced: false });
  for (let i = 0; i < 10; i++) expect((await pair()).server).not.toBeInstanceOf(RelayedSocket);
  expect(workers).toEqual([]);
  for (let i = 0; i < 70; i++) dial(false);
  await until(() => served.length === 80);
  expect(served.at(-1)).toBeInstanceOf(RelayedSocket);
  expect(workers).toHaveLength(1);
});

test("a member serves gRPC and JSON with --io-threads, and stops", async () => {
  const cluster = await startForTest(1, ["--io-threads=1"]);
  const member = cluster.member(0);
  await cluster.client().put("k", "v".repeat(MIB));
  const response = await fetch(`http://${member.endpoint}/v3/kv/range`, { method: "POST", body: '{"key":"aw=="}' });
  expect(await response.json()).toMatchObject({ kvs: [{ value: btoa("v".repeat(MIB)) }] });
  expect(member.log).toContain("started a thread for client connections");
  expect(await member.kill("SIGTERM")).toMatchObject({ signal: "SIGTERM" });
});
