/** What the page and the command send each other. One WebSocket carries all requests, so tabs do not run out of connections. */

export type PageMessage =
  | {
      readonly type: "start";
      readonly id: number;
      readonly cluster: string;
      readonly route: string;
      readonly request: unknown;
    }
  /** The page has handled an item of a stream. */
  | { readonly type: "next"; readonly id: number }
  | { readonly type: "cancel"; readonly id: number };

export interface Failure {
  readonly message: string;
  /** The name of an error of etcd's API, such as `permissionDenied`. */
  readonly reason?: string | undefined;
  /** A change may have taken effect nevertheless. */
  readonly mayBeApplied?: boolean;
  /** The cluster cannot serve now, such as without a leader. */
  readonly isUnavailable?: boolean;
}

export type CommandMessage =
  | { readonly type: "item"; readonly id: number; readonly value: unknown }
  | { readonly type: "end"; readonly id: number; readonly value?: unknown }
  | { readonly type: "failure"; readonly id: number; readonly failure: Failure };

/** The command sends an empty message this often, so that the page notices a tunnel that hangs. */
export const HEARTBEAT_MS = 5_000;

/** The limit for a message of the page, in bytes. */
export const LARGEST_MESSAGE = 32 * 1024 * 1024;
