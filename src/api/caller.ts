import type { ApiError } from "./errors.ts";

/** The user who made a request. */
export interface Caller {
  /** "" if the request names no user. */
  readonly user: string;
  /**
   * The auth revision at which the user was identified. Permissions may have changed since, so a request with an older
   * revision than the state machine is refused. 0 if the request names no user.
   */
  readonly revision: number;
}

export const ANONYMOUS: Caller = { user: "", revision: 0 };

/** Identifies the user of a call. Calls of the member itself have no credentials. */
export interface Credentials {
  /** Returns the text metadata with this name, which must be in lower case. */
  metadata?(name: string): string | undefined;
  /** The common name in the verified certificate of the client. Undefined without such a certificate. */
  readonly certificateName?: string | undefined;
  denialListener?: DenialListener | undefined;
}

/** The code that decides about access reports each denial here, whatever the client gets afterwards. */
export interface DenialListener {
  /** A stream may name the denied `request`, and the `user` that it has found earlier. */
  denied(error: ApiError, request?: object, user?: string): void;
}

/** Where a call comes from. Calls of the member itself have no origin. */
export interface Origin {
  /** "127.0.0.1:53122" */
  readonly peer?: string;
  /** Undefined if the connection cannot be paused. */
  readonly intake?: Intake;
}

/** The receiving side of a client's connection. */
export interface Intake {
  /** The client's address without its port. */
  readonly host: string;
  /** Stops reading, so that further requests wait in the client. Responses are still sent. */
  pause(): void;
  resume(): void;
}
