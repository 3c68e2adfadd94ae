import { RequestError } from "./request-error.ts";

/** The error of everything that needs a client after its `close`. */
export function closedError(): RequestError {
  return new RequestError("Canceled", "the client is closed");
}
