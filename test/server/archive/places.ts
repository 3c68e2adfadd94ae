/** Real places for an archive, on loopback. Each ends with its test. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { onTestFinished } from "vitest";
import { createAuthority } from "../../support/certificates.ts";
import { freePort, freePorts } from "../../support/ports.ts";
import { until } from "../../support/until.ts";

export interface Place {
  readonly url: string;
  /** The variables that members and commands need. */
  readonly env: Readonly<Record<string, string>>;
  /** Returns a function that ends the outage. */
  goAway(): () => void;
  /** The bytes of an object, as they are stored. */
  read(path: string): Promise<Buffer>;
}

process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED = "true";

const [USER, SECRET] = ["quorate-test", "a-secret-of-this-test"];

export function scratch(): string {
  const directory = mkdtempSync(join(tmpdir(), "quorate-archive-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  return directory;
}

export async function directoryPlace(): Promise<Place & { readonly path: string }> {
  const mount = join(scratch(), "mount");
  const path = join(mount, "an archive");
  mkdirSync(path, { recursive: true });
  return {
    path,
    url: pathToFileURL(path).href,
    env: {},
    goAway() {
      renameSync(mount, `${mount}.away`);
      return () => renameSync(`${mount}.away`, mount);
    },
    read: async (name) => readFileSync(join(path, name)),
  };
}

/** With TLS and a private CA. */
export async function minioPlace(): Promise<Place> {
  const [directory, port] = [scratch(), await freePort()];
  const env = { MINIO_ROOT_USER: USER, MINIO_ROOT_PASSWORD: SECRET, MINIO_BROWSER: "off", MINIO_UPDATE: "off" };
  const authority = createAuthority();
  const { cert, key } = authority.issue("minio", "serverAuth");
  mkdirSync(`${directory}/certs`);
  const files = { "certs/public.crt": cert, "certs/private.key": key, "ca.crt": authority.cert };
  for (const [name, text] of Object.entries(files)) writeFileSync(`${directory}/${name}`, text);
  const words = [
    "server",
    "--quiet",
    `--address=127.0.0.1:${port}`,
    `--certs-dir=${directory}/certs`,
    `${directory}/data`,
  ];
  return await bucketAt(port, "minio", words, env, `${directory}/ca.crt`);
}

export async function seaweedPlace(): Promise<Place> {
  const [directory, ports] = [scratch(), await freePorts(8)];
  const identity = {
    name: USER,
    credentials: [{ accessKey: USER, secretKey: SECRET }],
    actions: ["Admin", "Read", "Write", "List"],
  };
  writeFileSync(`${directory}/s3.json`, JSON.stringify({ identities: [identity] }));
  const words = [
    ...["server", `-dir=${directory}`, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"],
    ...["-s3", `-s3.config=${directory}/s3.json`, "-s3.ip.bind=127.0.0.1", "-s3.port.iceberg=0"],
    ...["-master.volumeSizeLimitMB=256", "-volume.max=20", "-volume.minFreeSpace=0"],
    ...["s3", "master", "volume", "filer"].flatMap((part, at) => [
      `-${part}.port=${ports[2 * at]}`,
      `-${part}.port.grpc=${ports[2 * at + 1]}`,
    ]),
  ];
  return await bucketAt(ports[0] as number, "weed", words, {});
}

/** Clients reach the server through a proxy, which can break and refuse their connections. */
async function bucketAt(
  port: number,
  program: string,
  words: readonly string[],
  env: object,
  caFile?: string,
): Promise<Place> {
  const scheme = caFile ? "https" : "http";
  const server = spawn(program, words, { env: { PATH: process.env.PATH, ...env }, stdio: "ignore" });
  await once(server, "spawn");
  const exited = once(server, "exit");
  const sockets = new Set<Socket>();
  let isAway = false;
  const proxy = createServer((near) => {
    if (isAway) return void near.destroy();
    const far = connect(port, "127.0.0.1");
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.add(from);
      from.on("error", () => undefined).on("close", () => sockets.delete(from) && to.destroy());
      from.pipe(to);
    }
  });
  const proxyPort = await freePort();
  await once(proxy.listen(proxyPort, "127.0.0.1"), "listening");
  const credentials = { accessKeyId: USER, secretAccessKey: SECRET };
  const client = new S3Client({
    endpoint: `${scheme}://127.0.0.1:${port}`,
    requestHandler: { httpsAgent: { ca: caFile && readFileSync(caFile) } },
    region: "us-east-1",
    forcePathStyle: true,
    credentials,
  });
  onTestFinished(async () => {
    client.destroy();
    proxy.close();
    for (const socket of sockets) socket.destroy();
    server.kill("SIGKILL");
    await exited;
  });
  const Bucket = "backups";
  await until(`${program} has a bucket`, () =>
    client.send(new CreateBucketCommand({ Bucket })).then(Boolean, () => false),
  );
  const other = new PutObjectCommand({ Bucket, Key: "prod-2/of another user", Body: "x" });
  await until(`${program} stores`, () => client.send(other).then(Boolean, () => false));
  return {
    url: `s3://${Bucket}/prod`,
    env: {
      AWS_ENDPOINT_URL: `${scheme}://127.0.0.1:${proxyPort}`,
      ...(caFile && { AWS_CA_BUNDLE: caFile }),
      AWS_ACCESS_KEY_ID: USER,
      AWS_SECRET_ACCESS_KEY: SECRET,
    },
    goAway() {
      isAway = true;
      for (const socket of sockets) socket.destroy();
      return () => {
        isAway = false;
      };
    },
    async read(path) {
      const { Body } = await client.send(new GetObjectCommand({ Bucket, Key: `prod/${path}` }));
      return Buffer.from((await Body?.transformToByteArray()) ?? []);
    },
  };
}
