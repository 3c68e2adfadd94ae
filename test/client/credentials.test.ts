import { readFileSync } from "node:fs";
import { inspect } from "node:util";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { Denials } from "../../src/client/denials.ts";
import type { Client, TlsOptions, User } from "../../src/client/exports.ts";
import { tlsSettingsOf } from "../../src/client/tls-options.ts";
import { type TestCluster, testCluster } from "../../src/embed/test-cluster.ts";
import { createAuthority } from "../support/certificates.ts";
import { quorate } from "../support/cluster.ts";
import { CommandSession } from "../support/etcdctl.ts";
import { createSecured } from "../support/secured.ts";
import { until } from "../support/until.ts";

const ANN = { name: "ann", password: "hunter2" };
const range = { from: "" };

function warnings(): () => string {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  return () => warn.mock.calls.map(([text]) => text).join("\n");
}

afterEach(() => {
  vi.restoreAllMocks();
});

describe("users", () => {
  let cluster: TestCluster;
  let admin: Client;
  beforeAll(async () => {
    cluster = await testCluster({ flags: { bcryptCost: 4 } });
    admin = cluster.connect({ user: { name: "root", password: "r" } });
    await admin.access.addUser("root", "r");
    await admin.access.giveRole("root", "root");
    await admin.access.enable();
    await addUser("ann");
  });
  afterAll(() => cluster.stop());

  async function addUser(name: string): Promise<User> {
    await admin.access.addUser(name, ANN.password);
    await admin.access.addRole(name);
    await admin.access.allow(name, { level: "readwrite", range });
    await admin.access.giveRole(name, name);
    return { ...ANN, name };
  }

  test("a function that names another user each time gets the denial", async () => {
    const users = [await addUser("odd"), await addUser("even")];
    for (const { name } of users) await admin.access.forbid(name, range);
    let calls = 0;
    await using db = cluster.connect({ user: () => users[calls++ % 2] as User });
    await expect(db.put("k", "v")).rejects.toMatchObject({ reason: "permissionDenied", mayBeApplied: false });
    expect(calls).toBeLessThan(5);
  });

  test("a holder that is denied for the time of its lease gives up", async () => {
    warnings();
    await using db = cluster.connect({ user: await addUser("holder") });
    const lock = await db.lock("held", { ttlSeconds: 2 });
    await admin.access.forbid("holder", range);
    await until(() => lock.signal.aborted);
  });

  test("a lock that is released during a denial becomes free afterwards", async () => {
    warnings();
    await using db = cluster.connect({ user: await addUser("leaver") });
    const lock = await db.lock("left", { lease: await db.lease({ ttlSeconds: 600 }) });
    await admin.access.forbid("leaver", range);
    await lock.release();
    await admin.access.allow("leaver", { level: "readwrite", range });
    await until(async () => (await admin.count({ prefix: "left/" })) === 0);
  });

  test.for<[string, () => unknown]>([
    ["has thrown Error: ENOENT", () => readFileSync("no-such-secret")],
    ["has thrown SyntaxError", async () => JSON.parse("hunter2")],
    ["has thrown a value that is no error", () => Promise.reject("hunter2")],
    ["must return { name, password }", () => "ann:hunter2"],
    ["must return { name, password }", () => undefined],
    ["must return { name, password }", () => ({ name: "ann", password: "" })],
    ["must return { name, password }", () => ({ name: "ann", password: Buffer.from("hunter2") })],
  ])("a request names a function that %s, and the next asks again", async ([problem, broken]) => {
    await using db = cluster.connect({ user: vi.fn().mockImplementationOnce(broken).mockResolvedValue(ANN) });
    const error = await db.put("k", "v").catch((thrown) => thrown);
    expect(error).toMatchObject({ code: "Unauthenticated", mayBeApplied: false });
    expect(error.message).toContain(`the function \`user\` of connect() ${problem}`);
    expect(inspect(error)).not.toContain("hunter2");
    await db.put("k", "v");
  });

  test("a function that hangs is named, and is called again", async () => {
    const user = vi.fn().mockReturnValueOnce(new Promise(() => undefined));
    await using db = cluster.connect({ user: user.mockReturnValue(ANN) });
    const patient = db.get("k", { timeoutMs: 60_000 });
    await until(() => user.mock.calls.length === 1);
    await expect(db.get("k", { timeoutMs: 50 })).rejects.toThrow("`user` of connect() has not returned yet");
    await expect(patient).rejects.toThrow("has not returned within 5 s");
    await db.get("k");
  });

  test("a wrong password fails at once at the first login, and at the timeout later", async () => {
    const right = await addUser("bob");
    const user = vi.fn().mockReturnValueOnce({ name: "bob", password: "wrong" });
    await using db = cluster.connect({ user: user.mockReturnValue(right) });
    await expect(db.get("k")).rejects.toMatchObject({ reason: "authFailed" });
    await db.get("k");
    await admin.access.changePassword("bob", "new");
    const waiting = Array.from({ length: 300 }, () => db.put("k", "v", { timeoutMs: 60_000 }));
    await until(() => user.mock.calls.length > 4);
    await expect(db.cluster.members({ timeoutMs: 300 })).rejects.toThrow(/authentication failed|client's queue/);
    user.mockReturnValue({ name: "bob", password: "new" });
    await Promise.all(waiting);
    expect(user.mock.calls.length).toBeLessThan(30);
  });

  test("a denied request goes on as the new user, although the old token is valid", async () => {
    let user = await addUser("old");
    await using db = cluster.connect({ user: () => user });
    const change = (await db.watch("moved"))[Symbol.asyncIterator]().next();
    user = await addUser("new");
    warnings();
    await admin.access.takeRole("old", "old");
    await db.put("moved", "yes");
    expect((await change).value).toMatchObject({ value: "yes" });
    await admin.access.takeRole("new", "new");
    await expect(db.get("moved")).rejects.toMatchObject({ reason: "permissionDenied" });
  });

  test("a lease that cannot be renewed warns, and ends with the cause", async () => {
    const warned = warnings();
    await using db = cluster.connect({ user: await addUser("dan") });
    const lease = await db.lease({ ttlSeconds: 3 });
    await admin.access.changePassword("dan", "new");
    await until(() => lease.signal.aborted);
    expect(lease.signal.reason.message).toContain("not renewed in time: etcdserver: authentication failed");
    expect(warned()).toContain("the renewal of a lease keeps trying: etcdserver: authentication failed");
  });

  test("tasks give up when a denial lasts", async () => {
    const warned = warnings();
    await using db = cluster.connect({ user: await addUser("eve") });
    const tasks = [(await db.liveCopy("a")).ended, (await db.watch("a"))[Symbol.asyncIterator]().next()];
    const { mayRetry } = Denials.prototype;
    const clocks = new Map<Denials, number>();
    vi.spyOn(Denials.prototype, "mayRetry").mockImplementation(function (this: Denials, denial) {
      clocks.set(this, (clocks.get(this) ?? 0) + 60_000);
      return mayRetry.call(this, denial, clocks.get(this));
    });
    const outcomes = Promise.allSettled(tasks);
    await admin.access.forbid("eve", range);
    expect(await outcomes).toMatchObject(Array(2).fill({ reason: { reason: "permissionDenied" } }));
    expect([...clocks.values()]).toEqual([360_000, 360_000]);
    expect(warned()).toContain("liveCopy() keeps trying: etcdserver: permission denied");
  });
});

test("the five minutes begin again after a success or a long pause, but not in an outer task", () => {
  const denials = new Denials();
  const minutes = (...times: number[]) => times.map((time) => denials.mayRetry(new Error(), time * 60_000));
  expect(minutes(0, 1, 2, 3, 4, 6, 7, 8, 9, 10)).not.toContain(false);
  denials.clear();
  expect(minutes(11, 12, 13, 14, 15)).not.toContain(false);
  const last = new Error();
  expect([denials.mayRetry(last, 16 * 60_000), new Denials().mayRetry(last)]).toEqual([false, false]);
});

describe("certificates", () => {
  const authority = createAuthority();
  const { cert, key } = authority.issue("client", "clientAuth");

  test.for<[string, unknown]>([
    ["must return { ca, cert, key }", undefined],
    ["must return { ca, cert, key }", Buffer.from(key)],
    ["whole content of a PEM file as ca", { ca: "" }],
    ["whole content of a PEM file as ca", { ca: authority.cert + cert.slice(0, 99) }],
    ["whole content of a PEM file as key", { cert, key: key.slice(0, 99) }],
    ["cert and key together", { cert }],
    ["cannot be used", { cert, key: authority.key }],
  ])("a result of `tls` is refused: %s", async ([problem, result]) => {
    await expect(tlsSettingsOf(() => result).currentTls?.()).rejects.toThrow(problem);
  });

  test.for(["", Buffer.alloc(0)])("an empty `ca` does not stand for the CAs of the system: %j", (ca) => {
    expect(() => tlsSettingsOf({ ca })).toThrow("tls.ca is empty");
  });

  test("a client and a command show their new certificates on the next connection", async () => {
    const warned = warnings();
    const { authority: first, client, paths, files } = createSecured();
    onTestFinished(() => files.remove());
    const { certFile, keyFile } = paths;
    const trustedCaFile = files.text("clients.crt", first.cert);
    await using cluster = await testCluster({ flags: { certFile, keyFile, trustedCaFile, clientCertAuth: true } });
    let tls: TlsOptions = { ca: first.cert, cert: client.cert, key: client.key };
    const db = cluster.connect({ tls: async () => tls, timeoutMs: 2_000 });
    const patient = { timeoutMs: 60_000, repeat: true };
    const { revision } = await db.put("k", "before", patient);
    const change = (await db.watch("k"))[Symbol.asyncIterator]().next();
    const own = files.write("own", client);
    const flags = [`--cacert=${files.text("members.crt", first.cert)}`, `--cert=${own.cert}`, `--key=${own.key}`];
    const command = new CommandSession(quorate, cluster.endpoints, ["watch", "k", `--rev=${revision}`, ...flags]);
    onTestFinished(() => command.stop());
    await command.until("before");

    files.text("clients.crt", authority.cert);
    tls = { ca: first.cert, cert, key: key.slice(0, 99) };
    await cluster.members[0]?.kill();
    await cluster.members[0]?.revive();
    await until(() => /the client keeps trying: .*the function `tls` of connect\(\) must return/.test(warned()));
    tls = { ca: first.cert, cert, key };
    files.write("own", { name: "own", cert, key });
    await db.put("k", "after", patient);
    expect((await change).value).toMatchObject({ value: "after" });
    await command.until("after");
  });
});
