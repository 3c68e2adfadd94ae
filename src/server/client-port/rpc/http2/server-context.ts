import type { Env } from "../../../../platform/env.ts";
import type { Logger } from "../../../../platform/logging/log.ts";
import type { QuietLog } from "../../../../platform/logging/quiet-log.ts";
import type { Observer } from "../../../../platform/metrics/observer.ts";
import type { UnreadResponses } from "../../unread-responses.ts";
import type { RpcLimits } from "../call-rules.ts";
import type { StreamShare } from "../stream-share.ts";
import type { BufferPool } from "./frame-writer.ts";
import type { Http2Limits } from "./limits.ts";

/** What all connections of one server share. */
export interface ServerContext {
  readonly env: Env;
  readonly logger: Logger;
  /** For warnings that clients can cause at will. */
  readonly quietLog: QuietLog;
  readonly limits: Http2Limits;
  readonly options: RpcLimits;
  readonly observer: Observer;
  readonly pool: BufferPool;
  readonly streamShare: StreamShare;
  readonly unread: UnreadResponses;
  /** The sums over all connections. */
  readonly everywhere: Totals;
}

/** The memory that the server holds for one connection, or for all connections together. */
export interface Totals {
  /** Response bytes that are not written to the network yet. */
  unsentBytes: number;
  /** Memory for incomplete messages, and for the headers and requests of running calls. */
  receivingBytes: number;
}
