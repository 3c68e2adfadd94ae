import { constants, gunzipSync, gzipSync, inflateSync } from "node:zlib";
import { isError } from "../../../../storage/is-error.ts";
import { ApiError, Code } from "../../../api/errors.ts";
import { inflatesTooFar, unknownEncoding } from "../call-rules.ts";

/** Limits how much a client can have the server decompress. */
export interface InflationMeter {
  readonly mayInflate: boolean;
  inflated(bytes: number): void;
}

/** The highest compression ratio of deflate. */
const MAX_RATIO = 1_032;
const tooMuchInflated = new ApiError(
  Code.ResourceExhausted,
  "quorate: too many bytes of compressed requests in a short time",
);

/** Returns the decompressed message, or the error of the client. `flag` is gRPC's Compressed-Flag. */
export function uncompressed(
  flag: number,
  bytes: Buffer,
  encoding: string,
  maxBytes: number,
  meter: InflationMeter,
): Buffer | ApiError {
  if (flag === 0) return bytes;
  if (flag !== 1) return new ApiError(Code.Internal, `grpc: received unexpected payload format ${flag}`);
  switch (encoding) {
    case "gzip":
      return inflated(gunzipSync, bytes, maxBytes, meter);
    case "deflate":
      return inflated(inflateSync, bytes, maxBytes, meter);
    case "identity":
      return new ApiError(Code.Internal, "grpc: compressed flag set with identity or empty encoding");
    default:
      return unknownEncoding(encoding);
  }
}

/**
 * Decompresses synchronously, which keeps the messages of a stream in order. The size of the output is limited, and so
 * is the time.
 */
function inflated(
  inflate: typeof gunzipSync,
  bytes: Buffer,
  maxBytes: number,
  meter: InflationMeter,
): Buffer | ApiError {
  if (!meter.mayInflate) return tooMuchInflated;
  // Charged if decompression fails, because zlib does not report how much it had decompressed.
  let work = Math.min(maxBytes, bytes.length * MAX_RATIO);
  try {
    // zlib does not accept a limit of 0.
    const message = inflate(bytes, { maxOutputLength: Math.max(1, maxBytes) });
    work = message.length;
    return work > maxBytes ? inflatesTooFar(maxBytes) : message;
  } catch (thrown) {
    const isTooLarge = isError(thrown) && "code" in thrown && thrown.code === "ERR_BUFFER_TOO_LARGE";
    if (isTooLarge) return inflatesTooFar(maxBytes);
    return new ApiError(Code.Internal, `grpc: failed to decompress the received message: ${messageOf(thrown)}`);
  } finally {
    meter.inflated(work);
  }
}

export function gzipped(bytes: Buffer): Buffer {
  return gzipSync(bytes, { level: constants.Z_BEST_SPEED });
}

function messageOf(thrown: unknown): string {
  return isError(thrown) ? thrown.message : String(thrown);
}
