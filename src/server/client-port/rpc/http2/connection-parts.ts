import type { Timer } from "../../../../platform/env.ts";
import type { ClientAccount } from "./client-account.ts";
import type { ConnectionOutput } from "./connection-output.ts";
import type { ServerContext } from "./server-context.ts";
import type { StreamTable } from "./stream-table.ts";

/** What the frame handlers of one connection share. */
export interface ConnectionParts {
  readonly server: ServerContext;
  readonly client: ClientAccount;
  readonly streams: StreamTable;
  readonly output: ConnectionOutput;
  /** An error that the callback throws ends the connection, not the process. */
  readonly startTimer: (callback: () => void, afterMs: number) => Timer;
}
