import { gunzipSync, inflateSync } from "node:zlib";
import { isError, messageOf } from "../../../../../storage/is-error.ts";
import { ApiError, Code } from "../../../../api/errors.ts";
import type { ClientAccount } from "./client-account.ts";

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
  client: ClientAccount,
): Buffer | ApiError {
  if (flag === 0) return bytes;
  if (flag !== 1) return new ApiError(Code.Internal, `grpc: received unexpected payload format ${flag}`);
  switch (encoding) {
    case "gzip":
      return inflated(gunzipSync, bytes, maxBytes, client);
    case "deflate":
      return inflated(inflateSync, bytes, maxBytes, client);
    case "identity":
      return new ApiError(Code.Internal, "grpc: compressed flag set with identity or empty encoding");
    default:
      return new ApiError(Code.Unimplemented, `grpc: Decompressor is not installed for grpc-encoding "${encoding}"`);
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
  client: ClientAccount,
): Buffer | ApiError {
  if (!client.mayInflate) return tooMuchInflated;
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
    const reason = messageOf(thrown);
    return new ApiError(Code.Internal, `grpc: failed to decompress the received message: ${reason}`);
  } finally {
    client.inflated(work);
  }
}

function inflatesTooFar(maxBytes: number): ApiError {
  return new ApiError(Code.ResourceExhausted, `grpc: received message after decompression larger than max ${maxBytes}`);
}
