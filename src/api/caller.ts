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
}
