import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdirSync, writeFileSync } from "node:fs";
import { createServer, STATUS_CODES } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { pipeline, Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { type Archive, namesIn } from "../../../src/server/archive/archive.ts";
import { openDirectory } from "../../../src/server/archive/thread/directory.ts";
import { openS3 } from "../../../src/server/archive/thread/s3.ts";
import { readSettings } from "../../../src/server/archive/thread/s3-settings.ts";
import type { Storage } from "../../../src/server/archive/thread/storage.ts";
import { ThreadedArchive } from "../../../src/server/archive/thread/threaded-archive.ts";
import { parseArchiveUrl, readIdentities } from "../../../src/server/config/archive.ts";
import { type Certificate, createAuthority } from "../../support/certificates.ts";
import { serveEarlyHandshake } from "../../support/early-handshake.ts";
import { freePort } from "../../support/ports.ts";
import { type Answer, FakeBucket, type Fault, refusal, useVariables } from "./fake-bucket.ts";
import { directoryPlace, scratch } from "./places.ts";

const CONTENT = randomBytes(400_000);
const PART = 8 << 20;
const bytes = (...lengths: number[]) => Readable.from(lengths.map((length, at) => Buffer.alloc(length, at)));

async function setUp(patience: Partial<Parameters<typeof openS3>[2]> = {}, certificate?: Certificate) {
  const bucket = await FakeBucket.start(certificate);
  for (const name of ["a", "b", "c"]) bucket.objects.set(`prod/log/${name}`, CONTENT);
  useVariables({ ...bucket.env, AWS_MAX_ATTEMPTS: "1" });
  const defaults = { hasAnswered: false, listsWait: true, firstCallMs: 60_000, onRetry: () => undefined };
  return { bucket, store: openS3("backups", "prod/", { ...defaults, ...patience }) };
}

function fileWith(content: string | Buffer): string {
  const path = join(scratch(), "file");
  writeFileSync(path, content);
  return path;
}

const allNames = (store: Storage, folder: string) =>
  Readable.from(namesIn(store as unknown as Archive, folder)).toArray();
/** No BadObjectError, which would make a restore do without the object. */
const failure = (text: string) => ({ name: "Error", message: expect.stringContaining(text) });

describe("lists", () => {
  test.each(["bucket", "directory"])("a %s has dot folders, empty objects and long names", async (kind) => {
    const store = kind === "bucket" ? (await setUp()).store : openDirectory(scratch());
    const name = "n".repeat(230);
    for (const path of [`h/seals/${name}`, "h/seals/a", "h/0a/log/x", ".archive/id"]) await store.put(path, bytes());
    expect(await allNames(store, "")).toContain(".archive");
    expect(await allNames(store, "h")).toEqual(["0a", "seals"]);
    expect(await store.list("h/seals", "a")).toEqual({ names: [name], isLast: true });
    expect(await buffer(store.get(`h/seals/${name}`))).toHaveLength(0);
    await store.remove(".archive/id");
    await expect(buffer(store.get(".archive/id"))).rejects.toMatchObject({ name: "BadObjectError" });
  });

  test.each([1, 2])("version %i is read to its end, and the last page costs one request", async (version) => {
    const { bucket, store } = await setUp();
    bucket.pageSize = 2;
    bucket.fault = ({ query }, serve) => {
      if (version === 1) query.delete("list-type");
      return serve();
    };
    for (const key of ["0/x", "a-b", "a/x"]) bucket.objects.set(`prod/h/${key}`, CONTENT);
    expect(await allNames(store, "h")).toEqual(["0", "a", "a-b"]);
    expect(await allNames(store, "log")).toEqual(["a", "b", "c"]);
    bucket.requests.length = 0;
    expect(await store.list("log", "b")).toEqual({ names: ["c"], isLast: true });
    expect(bucket.requests).toHaveLength(1);
  });

  test.each([
    [/.*/, "not with a list of objects", ""],
    [/.*/, "not with a list of objects", "<ListAllMyBucketsResult><Buckets/></ListAllMyBucketsResult>"],
    [/.*/, "with more than 8 MiB", " ".repeat(PART + 1)],
    [/<Contents>.*/, "not ", ""],
    [/<IsTruncated>.*IsTruncated>/, "not with a list of objects", ""],
    [/true/, "does not say whether", "maybe"],
    [/backups/, "lists another bucket", "other"],
    [/<Prefix>prod/, "lists another folder", "<Prefix>test"],
    [/<Key>prod/, "lists another folder", "<Key>test"],
    [/<Contents>.*?Contents>/, "lists 1 of 2 names", ""],
    [/log\/a/, "lists the names out of order", "log/z"],
  ])("a change of %s fails: %s", async (pattern, problem, replacement) => {
    const { bucket, store } = await setUp();
    bucket.pageSize = 2;
    bucket.fault = (_, serve) => ({ body: String(serve().body).replace(pattern, replacement) });
    await expect(store.list("log", "")).rejects.toThrow(`/backups/ answers 200 OK, but ${problem}`);
  });

  test.each(["start-after continuation-token", "list-type marker"])("a store that ignores %s fails", async (names) => {
    const { bucket, store } = await setUp();
    bucket.pageSize = 2;
    bucket.fault = ({ query }, serve) => {
      for (const name of names.split(" ")) query.delete(name);
      return serve();
    };
    await expect(allNames(store, "log")).rejects.toThrow("does not come to an end");
  });
});

describe("transfers", () => {
  test("parts have equal sizes", async () => {
    const { bucket, store } = await setUp();
    await store.put("x", bytes(7, 2 * PART));
    expect(bucket.requests.filter(({ kind }) => kind === "part").map(({ body }) => body.length)).toEqual([
      PART,
      PART,
      7,
    ]);
    expect(bucket.objects.get("prod/x")?.equals(await buffer(bytes(7, 2 * PART)))).toBe(true);
  });

  test.each(["put", "begin", "part", "complete", "get", "delete"])("a web page is no answer to %s", async (wrong) => {
    const { bucket, store } = await setUp();
    bucket.fault = ({ kind }, serve) => (kind === wrong ? { body: "<html><p>Welcome</p></html>" } : serve());
    const all = store
      .put("x", bytes(1))
      .then(() => buffer(store.get("x")))
      .then(() => store.remove("x"))
      .then(() => store.put("x", bytes(PART)));
    await expect(all).rejects.toMatchObject(failure("/backups/prod/x answers 200 OK, but"));
  });

  async function resumed(fault: Fault): Promise<boolean> {
    const { bucket, store } = await setUp();
    bucket.fault = (request, serve) =>
      request.headers.range ? fault(request, serve) : { ...serve(), breaksAt: 300_000 };
    return CONTENT.equals(await buffer(store.get("log/a")));
  }

  test.each(["honours", "ignores"])("a download continues if the store %s the range", async (how) => {
    const fault: Fault = ({ headers }, serve) => {
      if (how === "ignores") delete headers.range;
      return serve();
    };
    expect(await resumed(fault)).toBe(true);
  });

  test.each([
    [{ etag: '"new"' }, "has changed"],
    [{ "content-range": "bytes 300001-399999/400000" }, "not with the bytes from"],
  ])("a download does not continue with %o", async (headers, problem) => {
    const download = resumed((_, serve) => ({ ...serve(), headers: { ...serve().headers, ...headers } }));
    await expect(download).rejects.toMatchObject(failure(problem));
  });
});

describe("failures", () => {
  test.each<[string, Answer]>([
    ["404 NoSuchBucket: there is no such bucket", refusal(404, "NoSuchBucket")],
    ["404 Not Found: check AWS_ENDPOINT_URL", { status: 404 }],
    [`413 ${STATUS_CODES[413]}: let the server or proxy`, { status: 413, body: "<html><hr></html>" }],
    [
      "403 InvalidAccessKeyId (no ***): check AWS_ACCESS_KEY_ID",
      refusal(403, "InvalidAccessKeyId", { Message: "no id-of-the-test" }),
    ],
    [
      "400 InvalidRegion: the request was for us-east-1: set AWS_REGION to home",
      refusal(400, "InvalidRegion", { Region: "home" }),
    ],
    ["400 Bad Request: use https://", { status: 400, body: "This is an HTTPS server" }],
    ["503 SlowDown", refusal(503, "SlowDown")],
  ])("the first call fails at once with %s", async (text, answer) => {
    const { bucket, store } = await setUp();
    bucket.fault = () => answer;
    const url = `${bucket.env.AWS_ENDPOINT_URL}/backups/prod/x`;
    await expect(buffer(store.get("x"))).rejects.toMatchObject(failure(`GET ${url} answers ${text}`));
    expect(bucket.requests).toHaveLength(1);
  });

  test("the first call does not wait long for a silent server", async () => {
    const { bucket, store } = await setUp({ firstCallMs: 20 });
    bucket.fault = () => undefined;
    await expect(store.list("", "")).rejects.toThrow("no answer in time: check AWS_ENDPOINT_URL");
  });

  test("reads wait out an outage after a proper answer", async () => {
    const onRetry = vi.fn();
    const { bucket, store } = await setUp({ onRetry });
    bucket.fault = (_, serve) => (bucket.requests.length % 2 === 0 ? refusal(503, "SlowDown") : serve());
    expect(await allNames(store, "log")).toEqual(await allNames(store, "log"));
    expect(await buffer(store.get("log/a"))).toHaveLength(CONTENT.length);
    expect(onRetry.mock.calls).toEqual(Array(2).fill([expect.stringContaining("503 SlowDown")]));
  });

  test("the wait is bounded, and the lists of a member do not wait", async () => {
    const { bucket, store } = await setUp({ hasAnswered: true, listsWait: false, outageMs: 20 });
    bucket.fault = () => ({ status: 502 });
    await expect(store.list("", "")).rejects.toThrow("502 Bad Gateway");
    expect(bucket.requests).toHaveLength(1);
    await expect(buffer(store.get("x"))).rejects.toThrow("502 Bad Gateway");
  });

  test("a missing mount is neither an empty folder nor a missing object", async () => {
    const place = await directoryPlace();
    const store = openDirectory(place.path);
    place.goAway();
    const calls = [store.list("log", ""), buffer(store.get("x")), store.remove("x")];
    await Promise.all(calls.map((call) => expect(call).rejects.toMatchObject(failure("mount or create it"))));
  });
});

describe("settings", () => {
  const CONFIG = `[default]\nregion = "one"\nendpoint_url = http://localhost:1
[profile p]\nREGION: two\nservices = s\ns3 =\n  addressing_style = virtual\naws_access_key_id = x
[services s]\ns3 =\n  endpoint_url = http://localhost:2\n[profile typo]\nservices = z`;
  const KEYS = { AWS_ACCESS_KEY_ID: "id\n", AWS_SECRET_ACCESS_KEY: "secret\n" };
  function settingsWith(env: object) {
    const AWS_CONFIG_FILE = fileWith(Buffer.from(`\ufeff${CONFIG}`, "utf16le"));
    useVariables({ AWS_CONFIG_FILE, AWS_SHARED_CREDENTIALS_FILE: "/dev/null", ...env });
    return readSettings();
  }

  test.each([
    [{}, { region: "one", endpoint: "http://localhost:1", forcePathStyle: true }],
    [{ AWS_DEFAULT_PROFILE: "p" }, { region: "two", endpoint: "http://localhost:2", forcePathStyle: false }],
    [{ AWS_PROFILE: "p", AWS_S3_FORCE_PATH_STYLE: "True" }, { forcePathStyle: true }],
    [{ AWS_REGION: "", AWS_DEFAULT_REGION: "home" }, { region: "home" }],
    [{ AWS_ENDPOINT_URL: "x", AWS_ENDPOINT_URL_S3: "http://localhost:3" }, { endpoint: "http://localhost:3" }],
    [{ AWS_PROFILE: "default", ...KEYS }, { credentials: { accessKeyId: "id", secretAccessKey: "secret" } }],
    [{ AWS_PROFILE: "p", ...KEYS }, { credentials: undefined }],
    [{ AWS_PROFILE: "misspelled", ...KEYS }, { credentials: undefined }],
  ])("%o gives %o", async (env, expected) => {
    expect({ credentials: undefined, ...(await settingsWith(env)).client }).toMatchObject(expected);
  });

  test.each([
    [{ AWS_ENDPOINT_URL: "localhost:9000" }, "AWS_ENDPOINT_URL must begin with http"],
    [{ AWS_PROFILE: "typo" }, "needs the section [services z]"],
    [{ AWS_CA_BUNDLE: "/no/such/file" }, "check AWS_CA_BUNDLE"],
  ])("%o is refused", (env, text) => expect(settingsWith(env)).rejects.toThrow(text));

  test("a renewed credentials file is used without a failed call", async () => {
    const { bucket, store } = await setUp();
    const path = fileWith("");
    useVariables({ ...bucket.env, AWS_ACCESS_KEY_ID: "", AWS_SHARED_CREDENTIALS_FILE: path });
    await expect(store.list("", "")).rejects.toThrow(`check the profile default in ${path}`);
    for (const id of ["old", "new"]) {
      writeFileSync(path, `[default]\naws_access_key_id=${id}\naws_secret_access_key=secret`);
      bucket.fault = ({ headers }, serve) =>
        headers.authorization?.includes(`=${id}/`) ? serve() : refusal(400, "ExpiredToken");
      await store.put(id, bytes(1));
      expect(bucket.objects.has(`prod/${id}`)).toBe(true);
    }
  });

  test("HTTPS_PROXY gives one tunnel for many requests, in which the private CA counts", async () => {
    const authority = createAuthority();
    const { bucket, store } = await setUp(
      {},
      authority.issue("s3", "serverAuth", 1, { names: ["s3.invalid"], addresses: [] }),
    );
    const port = await freePort();
    let tunnels = 0;
    const proxy = createServer().on("connect", ({ headers }, near) => {
      if (headers["proxy-authorization"] !== `Basic ${btoa("me:p@ss")}`)
        return void near.end("HTTP/1.1 407 No\r\n\r\n");
      tunnels++;
      near.write("HTTP/1.1 200 OK\r\n\r\n");
      pipeline(near, connect(bucket.port, "127.0.0.1"), near, () => undefined);
    });
    await once(proxy.listen(port, "127.0.0.1"), "listening");
    onTestFinished(() => void proxy.close());
    vi.stubEnv("AWS_ENDPOINT_URL", "https://s3.invalid");
    vi.stubEnv("HTTPS_PROXY", `127.0.0.1:${port}`);
    await expect(store.list("", "")).rejects.toThrow(/407 .*password in HTTPS_PROXY/);
    vi.stubEnv("https_proxy", `http://me:p%40ss@127.0.0.1:${port}`);
    await expect(store.list("", "")).rejects.toThrow("AWS_CA_BUNDLE");
    vi.stubEnv("AWS_CA_BUNDLE", fileWith(authority.cert));
    await store.put("x", bytes(200_000));
    expect(await allNames(store, "")).toEqual(["log", "x"]);
    const before = tunnels;
    for (let round = 0; round < 5; round++) {
      await store.put("x", bytes(10));
      for await (const _ of store.get("x"));
      await store.list("", "");
    }
    // A request can begin just before the tunnel of the previous one is free.
    expect(tunnels - before).toBeLessThanOrEqual(1);
  });

  test.each([
    ["HTTPS_PROXY", "http", "https"],
    ["HTTP_PROXY", "https", "http"],
  ])("with %s, the handshake may be answered before the request has its socket", async (setting, toProxy, toBucket) => {
    const { bucket, store } = await setUp();
    const authority = createAuthority();
    const { cert, key } = authority.issue("s3", "serverAuth", 1, { names: ["s3.invalid"], addresses: ["127.0.0.1"] });
    const port = await serveEarlyHandshake({ plainPort: bucket.port, cert, key, isTunnel: toBucket === "https" });
    vi.stubEnv("AWS_ENDPOINT_URL", `${toBucket}://s3.invalid`);
    vi.stubEnv("AWS_CA_BUNDLE", fileWith(authority.cert));
    vi.stubEnv(setting, `${toProxy}://127.0.0.1:${port}`);
    await store.put("x", bytes(100));
    expect(await allNames(store, "")).toEqual(["log", "x"]);
  });

  test.each(["loopback", "another host"])("HTTP_PROXY with an endpoint on %s", async (where) => {
    const [{ bucket, store }, proxy] = [await setUp(), await FakeBucket.start()];
    vi.stubEnv("HTTP_PROXY", proxy.env.AWS_ENDPOINT_URL);
    if (where !== "loopback") vi.stubEnv("AWS_ENDPOINT_URL", "http://s3.invalid");
    for (const name of ["x", "y"]) await store.put(name, bytes(100));
    expect([bucket.requests.length, proxy.objects.size]).toEqual(where === "loopback" ? [2, 0] : [0, 2]);
  });
});

describe("the thread", () => {
  test.each([true, false])("an identity file with long comments has the recipient's key: %s", async (hasKey) => {
    const [former, key] = [await generateIdentity(), await generateIdentity()];
    const identities = readIdentities("file", fileWith(`# ${"x".repeat(9_000)}\n${former}\n${hasKey ? key : ""}`));
    const place = parseArchiveUrl((await directoryPlace()).url);
    const archive = new ThreadedArchive({ place, identities, recipients: [await identityToRecipient(key)] });
    await archive.check().finally(() => archive.close());
    expect(archive.keyProblem).toEqual(
      hasKey ? undefined : expect.stringContaining("no key of --archive-identity-file"),
    );
  });

  test("reports cold storage as a bad object, and a stall with its cause", async () => {
    const { bucket } = await setUp();
    const lines: string[] = [];
    const settings = { place: parseArchiveUrl(bucket.url), recipients: [], identities: [] };
    const archive = new ThreadedArchive(settings, (line) => lines.push(line));
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
    onTestFinished(() => {
      vi.useRealTimers();
      archive.close();
    });
    await archive.list("", "");
    bucket.fault = () => {
      vi.advanceTimersByTime(3_000);
      return lines.at(-1)?.includes("503") ? refusal(403, "InvalidObjectState") : refusal(503, "SlowDown");
    };
    await expect(archive.checksum("log/a")).rejects.toMatchObject({
      ...failure("log/a is in cold storage"),
      name: "BadObjectError",
    });
    expect(lines[0]).toMatch(/^waiting for s3:\/\/backups\/prod \(\d+ s\)$/);
    expect(lines.at(-1)).toMatch(/ s\): GET .* answers 503 SlowDown/);
  });
});

test("a directory lists seals in order, in groups or not, and removes empty groups", async () => {
  const { path } = await directoryPlace();
  const store = openDirectory(path);
  const names = [5, 999, 1_000, 1_001, 2_000_000].map((index) => `${String(index).padStart(16, "0")}-x`);
  for (const name of names.toSpliced(3, 1)) await store.put(`h/seals/${name}`, Readable.from([]));
  writeFileSync(`${path}/h/seals/${names[3]}`, "");
  for (const [at, after] of ["", ...names].entries())
    expect((await store.list("h/seals", after)).names).toEqual(names.slice(at));
  for (const name of names.slice(0, -1)) await store.remove(`h/seals/${name}`);
  expect(readdirSync(`${path}/h/seals`)).toEqual(["0000000002.group"]);
});
