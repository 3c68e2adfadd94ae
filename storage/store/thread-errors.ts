import { BoltError } from "../bbolt/format.ts";
import { isError } from "../is-error.ts";
import { BackendError, codeOf, rootCause } from "./level-errors.ts";

/** An error that is sent to another thread would lose its class and its code. */
export interface SentError {
  readonly name: string;
  readonly message: string;
  readonly cause: { readonly message: string; readonly code: unknown };
}

export function sentError(error: unknown): SentError {
  const { name, message } = isError(error) ? error : new Error(String(error));
  const cause = rootCause(error);
  return { name, message, cause: { message: cause.message, code: codeOf(cause) } };
}

export function receivedError({ name, message, cause: { message: reason, code } }: SentError): Error {
  if (name === "BoltError") return new BoltError(message);
  const cause = Object.assign(new Error(reason), { code });
  return name === "BackendError" ? new BackendError(message, { cause }) : new Error(message, { cause });
}
