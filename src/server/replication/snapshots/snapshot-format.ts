/** The route at which a sender asks what its receiver takes and has. storage/store/README.md describes it. */
import type { ReceivedFile } from "../../../../storage/backend.ts";
import { MAX_FILES } from "../../../../storage/store/transfer.ts";
import { SEGMENTS_FORMAT } from "../../datadir/files/store-file.ts";
import type { Question } from "../../peer/question.ts";
import type { HttpHeaders, PeerHttpAnswer } from "../../peer/transport.ts";

/** Members of etcd do not have it. */
export const SNAPSHOT_FORMAT: Question<ReceivedFile[]> = {
  method: "GET",
  path: "/quorate/snapshot-format",
  timeoutMs: (electionMs) => electionMs,
  read: ({ headers, body }) => (body.toString("latin1") === SEGMENTS_FORMAT ? receivedIn(headers) : undefined),
};

const RECEIVED_HEADER = "x-quorate-received";

export function formatAnswer(received: readonly ReceivedFile[]): PeerHttpAnswer {
  const files = received.slice(0, MAX_FILES).map(({ id, bytes, checksum }) => `${id}:${bytes}:${checksum}`);
  return {
    status: 200,
    body: SEGMENTS_FORMAT,
    ...(files.length > 0 && { headers: { [RECEIVED_HEADER]: files.join() } }),
  };
}

export function receivedIn(headers: HttpHeaders): ReceivedFile[] {
  const files = [...String(headers[RECEIVED_HEADER]).matchAll(/(\d+):(\d+):(\d+)/g)];
  return files.map(([, id, bytes, checksum]) => ({ id: Number(id), bytes: Number(bytes), checksum: Number(checksum) }));
}
