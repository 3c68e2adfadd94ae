/** An archive in a bucket. The SDK finds the credentials, the region and the endpoint, and repeats failed requests. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { Readable } from "node:stream";
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  NoSuchKey,
  PutObjectCommand,
  S3Client,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { BadObjectError } from "../archive.ts";
import { inChunksOf, MISSING, type Storage } from "./storage.ts";

/** An object has at most 10,000 parts, so it can have 80 GB. */
const PART_BYTES = 8 << 20;
const CONNECT_MS = 10_000;
const SILENCE_MS = 30_000;
/** A broken download continues where it was, unless it breaks this often without any progress. */
const DOWNLOAD_ATTEMPTS = 3;

async function createClient(env: NodeJS.ProcessEnv): Promise<S3Client> {
  // This thread has its own copy of the variables.
  env["AWS_EC2_METADATA_DISABLED"] ||= "true";
  env["AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED"] = "true";
  const bundle = env["AWS_CA_BUNDLE"] || undefined;
  const hasEndpoint = Boolean(env["AWS_ENDPOINT_URL_S3"] || env["AWS_ENDPOINT_URL"]);
  const probe = new S3Client();
  return new S3Client({
    // The SDK rejects if no variable and no profile names one.
    region: await probe.config.region().catch(() => "us-east-1"),
    followRegionRedirects: true,
    forcePathStyle: (env["AWS_S3_FORCE_PATH_STYLE"] || String(hasEndpoint)) === "true",
    // Other checksums than MD5 need headers and an encoding that several providers refuse.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    // The SDK would send large bodies through another agent, which has no CA bundle.
    expectContinueHeader: false,
    requestHandler: {
      connectionTimeout: CONNECT_MS,
      socketTimeout: SILENCE_MS,
      httpsAgent: { keepAlive: true, ...(bundle && { ca: readBundle(bundle) }) },
    },
  });
}

function readBundle(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw new Error(`AWS_CA_BUNDLE: ${error instanceof Error ? error.message : error}`);
  }
}

const bodyOf = (Body: Buffer) => ({ Body, ContentMD5: createHash("md5").update(Body).digest("base64") });

export async function openS3(Bucket: string, prefix: string): Promise<Storage> {
  const client = await createClient(process.env);
  const at = (path: string) => ({ Bucket, Key: prefix + path });

  async function putParts(path: string, first: Buffer, rest: AsyncIterator<Buffer>): Promise<void> {
    const { UploadId } = await client.send(new CreateMultipartUploadCommand(at(path)));
    const upload = { ...at(path), UploadId };
    const Parts: { PartNumber: number; ETag: string | undefined }[] = [];
    try {
      for (let part: Buffer | undefined = first; part !== undefined; part = (await rest.next()).value) {
        const PartNumber = Parts.length + 1;
        const { ETag } = await client.send(new UploadPartCommand({ ...upload, PartNumber, ...bodyOf(part) }));
        Parts.push({ PartNumber, ETag });
      }
      await client.send(new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } }));
    } catch (error) {
      // The caller needs the first error. A rule of the bucket removes the parts if this fails too.
      await client.send(new AbortMultipartUploadCommand(upload)).catch(() => undefined);
      throw error;
    }
  }

  async function download(path: string, from: number): Promise<Readable> {
    try {
      const range = from === 0 ? {} : { Range: `bytes=${from}-` };
      return (await client.send(new GetObjectCommand({ ...at(path), ...range }))).Body as Readable;
    } catch (error) {
      throw error instanceof NoSuchKey ? new BadObjectError(path, MISSING) : error;
    }
  }

  return {
    async list(folder, after) {
      const Prefix = `${prefix}${folder}${folder && "/"}`;
      const request = { Bucket, Prefix, Delimiter: "/", ...(after && { StartAfter: Prefix + after }) };
      const names: string[] = [];
      // A page may be empty. Folders are read to the end, because their slash changes their order.
      for (let token: string | undefined; ; ) {
        const page = await client.send(new ListObjectsV2Command({ ...request, ContinuationToken: token }));
        const keys = [
          ...(page.Contents ?? []).map(({ Key }) => Key),
          ...(page.CommonPrefixes ?? []).map((each) => each.Prefix),
        ];
        names.push(
          ...keys.map((key = "") => key.slice(Prefix.length).replace(/\/$/, "")).filter((name) => name > after),
        );
        token = page.IsTruncated ? page.NextContinuationToken : undefined;
        if (token === undefined || (names.length > 0 && folder !== ""))
          return { names: [...new Set(names)].sort(), isLast: token === undefined };
      }
    },
    async put(path, content) {
      const parts = inChunksOf(PART_BYTES, content);
      const first: Buffer = (await parts.next()).value ?? Buffer.alloc(0);
      if (first.length >= PART_BYTES) await putParts(path, first, parts);
      else await client.send(new PutObjectCommand({ ...at(path), ...bodyOf(first) }));
    },
    async *get(path) {
      for (let done = 0, attempt = 1; ; attempt++) {
        const body = await download(path, done);
        try {
          for await (const chunk of body) {
            done += chunk.length;
            attempt = 0;
            yield chunk;
          }
          return;
        } catch (error) {
          if (attempt >= DOWNLOAD_ATTEMPTS) throw error;
        }
      }
    },
    async remove(path) {
      await client.send(new DeleteObjectCommand(at(path))).catch((error: unknown) => {
        if (!(error instanceof Error && error.name === "NoSuchKey")) throw error;
      });
    },
  };
}
