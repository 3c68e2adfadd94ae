import { isDeepStrictEqual } from "node:util";
import type { Request, Response } from "../history.ts";
import { isSameRange } from "./model-store.ts";

/** Whether `got` is a valid response to `request` if `right` is the response of the model. */
export function isSameResponse(request: Request | undefined, right: Response, got: Response | undefined): boolean {
  if (right.kind === "range")
    return request?.kind === "range" && got?.kind === "range" && isSameRange(request, right, got);
  // A history that was stored as JSON has no fields that are undefined.
  if (right.kind !== "txn") return isDeepStrictEqual({ prevKv: undefined, ...right }, { prevKv: undefined, ...got });
  if (request?.kind !== "txn" || got?.kind !== "txn") return false;
  if (right.revision !== got.revision || right.succeeded !== got.succeeded) return false;
  if (right.responses.length !== got.responses.length) return false;
  const ops = right.succeeded ? request.success : request.failure;
  return right.responses.every((response, at) => isSameResponse(ops[at], response, got.responses[at]));
}
