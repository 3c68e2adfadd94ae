import type { SnapshotRequest, SnapshotResponse } from "../../proto/generated/etcdserverpb.ts";
import { errors } from "../api/errors.ts";
import type { RequestReceiver, ResponseStream } from "../api/rpc.ts";
import type { Server } from "../member/server.ts";
import type { Env } from "../platform/env.ts";
import type { Observer } from "../platform/observer.ts";
import type { DatabaseFile } from "../replica/snapshots/databases.ts";
import { ClientPace, type MinimumPace } from "./client-pace.ts";

export interface SendOptions {
  readonly env: Env;
  readonly observer?: Observer;
  readonly version: () => string;
  readonly slowestClient: MinimumPace;
  /** Ends the call. */
  readonly end: (error?: Error) => void;
}

/**
 * Serves one Maintenance.Snapshot call (N-7). Sends the store at the time of the request as a database file, followed
 * by the SHA-256 of the file. The responses have no header. The snapshot of the store is released when the call ends.
 */
export function sendDatabase(
  server: Pick<Server, "openDatabase">,
  responses: ResponseStream<SnapshotResponse>,
  { env, observer, version, slowestClient, end }: SendOptions,
): RequestReceiver<SnapshotRequest> {
  const over = new AbortController();
  let isRequested = false;
  const pace = new ClientPace(responses, { env, minimum: slowestClient, end });

  const send = async (file: DatabaseFile): Promise<void> => {
    for (;;) {
      await pace.ready();
      const piece = over.signal.aborted ? undefined : await file.next();
      if (over.signal.aborted) return;
      if (piece === undefined) break;
      const { bytes: blob, remainingBytes } = piece;
      responses.send({ header: undefined, remainingBytes, blob, version: version() });
      pace.sent(blob.length);
    }
    if (observer !== undefined) observer.backedUpAt = env.wallClock();
  };
  const serve = async (): Promise<void> => {
    const file = await server.openDatabase(over.signal);
    try {
      await send(file);
    } finally {
      await file.close();
    }
  };

  return {
    request() {
      if (isRequested) return;
      isRequested = true;
      serve().then(
        () => end(),
        (error: Error) => end(error),
      );
    },
    halfClosed: () => undefined,
    drained: () => pace.drained(),
    closed() {
      over.abort(errors.canceled);
      pace.closed();
    },
  };
}
