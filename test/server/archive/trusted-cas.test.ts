import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { connect } from "node:net";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { ThreadedArchive } from "../../../src/server/archive/thread/threaded-archive.ts";
import { parseArchiveUrl } from "../../../src/server/config/archive.ts";
import { createAuthority } from "../../support/certificates.ts";
import { freePort } from "../../support/ports.ts";
import { FakeBucket, useVariables } from "./fake-bucket.ts";
import { scratch } from "./places.ts";

const authority = createAuthority();
const certificate = authority.issue("s3", "serverAuth", 1, { names: ["s3.invalid"], addresses: ["127.0.0.1"] });

function fileWith(content: string, path = join(scratch(), "file")): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  return path;
}

/** Lists the bucket through the archive's thread, which copies the variables when it starts. */
async function list(bucket: FakeBucket, env: Readonly<Record<string, string>>): Promise<void> {
  useVariables({
    ...bucket.env,
    SSL_CERT_FILE: "",
    SSL_CERT_DIR: "",
    NODE_EXTRA_CA_CERTS: "",
    AWS_MAX_ATTEMPTS: "1",
    ...env,
  });
  const archive = new ThreadedArchive({ place: parseArchiveUrl(bucket.url), recipients: [], identities: [] });
  await archive.list("", "").finally(() => archive.close());
}

/** Answers each request with `body`, and tunnels each CONNECT to the bucket. Returns its URL. */
async function serve(bucket: FakeBucket, body = ""): Promise<string> {
  const server = createServer(certificate, (_, response) => response.end(body)).on("connect", (_, near) => {
    near.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(near, connect(bucket.port, "127.0.0.1"), near, () => undefined);
  });
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `https://127.0.0.1:${port}`;
}

test.each(["SSL_CERT_FILE", "SSL_CERT_DIR", "NODE_EXTRA_CA_CERTS"])("the archive trusts %s", async (name) => {
  const [bucket, file] = [await FakeBucket.start(certificate), fileWith(authority.cert)];
  await list(bucket, { [name]: name === "SSL_CERT_DIR" ? dirname(file) : file });
  expect(bucket.requests).toHaveLength(1);
});

test("an unknown CA is refused, and AWS_CA_BUNDLE replaces all others", async () => {
  const bucket = await FakeBucket.start(certificate);
  await expect(list(bucket, {})).rejects.toThrow("name the CA of the server");
  const env = { SSL_CERT_FILE: fileWith(authority.cert), AWS_CA_BUNDLE: fileWith(createAuthority().cert) };
  await expect(list(bucket, env)).rejects.toThrow("name the CA of the server");
  expect(bucket.requests).toEqual([]);
});

test("the CAs count for a proxy with TLS, and within its tunnel", async () => {
  const bucket = await FakeBucket.start(certificate);
  const route = { HTTPS_PROXY: await serve(bucket), AWS_ENDPOINT_URL: "https://s3.invalid" };
  await list(bucket, { ...route, SSL_CERT_FILE: fileWith(authority.cert) });
  expect(bucket.requests).toHaveLength(1);
});

const EXPIRY = "2099-01-01T00:00:00Z";

/** `settings` gets the URL of a provider of credentials, whose answer has the key `fetched`. */
async function expectCredentials(answer: string, settings: (url: string) => Record<string, string>): Promise<void> {
  const bucket = await FakeBucket.start(certificate);
  const env = { AWS_ACCESS_KEY_ID: "", NODE_EXTRA_CA_CERTS: fileWith(authority.cert) };
  await list(bucket, { ...env, ...settings(await serve(bucket, answer)) });
  expect(bucket.requests[0]?.headers.authorization).toContain("Credential=fetched/");
}

test("the CAs count for a web identity", async () => {
  const keys = "<AccessKeyId>fetched</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>";
  const result = `<AssumeRoleWithWebIdentityResult><Credentials>${keys}</Credentials></AssumeRoleWithWebIdentityResult>`;
  await expectCredentials(`<Response>${result}</Response>`, (url) => ({
    AWS_ENDPOINT_URL_STS: url,
    AWS_WEB_IDENTITY_TOKEN_FILE: fileWith("token"),
    AWS_ROLE_ARN: "arn:aws:iam::123456789012:role/archive",
  }));
});

test("the CAs count for single sign-on", async () => {
  const [home, start] = [scratch(), "https://start.invalid"];
  const cached = `${home}/.aws/sso/cache/${createHash("sha1").update(start).digest("hex")}.json`;
  fileWith(JSON.stringify({ accessToken: "token", expiresAt: EXPIRY }), cached);
  const profile = `[default]\nsso_start_url=${start}\nsso_region=us-east-1\nsso_account_id=1\nsso_role_name=archive`;
  const keys = { accessKeyId: "fetched", secretAccessKey: "s", sessionToken: "t", expiration: Date.parse(EXPIRY) };
  await expectCredentials(JSON.stringify({ roleCredentials: keys }), (url) => ({
    HOME: home,
    AWS_CONFIG_FILE: fileWith(profile),
    AWS_ENDPOINT_URL_SSO: url,
  }));
});

test.runIf(Number.parseInt(process.versions.node, 10) >= 22)(
  "the CAs count for the credentials of a container",
  async () => {
    const keys = { AccessKeyId: "fetched", SecretAccessKey: "s", Token: "t", Expiration: EXPIRY };
    await expectCredentials(JSON.stringify(keys), (url) => ({ AWS_CONTAINER_CREDENTIALS_FULL_URI: url }));
  },
);
