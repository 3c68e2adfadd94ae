/**
 * The votes in the logs of members. A forgotten vote leads to two leaders only if the member restarts in the middle of a
 * contested election, which almost no round brings about. Its log shows the mistake after every restart.
 */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { decode } from "../../proto/codec.ts";
import { HardState } from "../../proto/generated/raftpb.ts";
import { HARD_STATE, parseFrame } from "../../storage/wal/wal-record.ts";
import { appendLine, readLines } from "./events.ts";

/** The changes of term and vote in one log, in its order. The vote is an id in hexadecimal, or "0" for none. */
export interface Votes {
  readonly member: string;
  readonly votes: readonly { readonly term: number; readonly vote: string }[];
}

/** Copies the votes into the directory of the round. The member must not run. */
export function recordVotes(directory: string, member: string, dataDir: string): void {
  const wal = join(dataDir, "member", "wal");
  const segments = existsSync(wal) ? readdirSync(wal).filter((name) => name.endsWith(".wal")) : [];
  const votes: Votes["votes"][number][] = [];
  for (const segment of segments.sort()) {
    const bytes = readFileSync(join(wal, segment));
    const frameAt = (at: number) => parseFrame(bytes, at, bytes.length);
    for (let frame = frameAt(0); frame.kind === "record"; frame = frameAt(frame.end)) {
      // A kill can have torn the last record.
      if (frame.type !== HARD_STATE || frameAt(frame.end).kind !== "record") continue;
      const { term, vote: id } = decode(HardState, bytes.subarray(frame.dataStart, frame.dataEnd));
      const vote = BigInt.asUintN(64, id).toString(16);
      if (votes.at(-1)?.term !== term || votes.at(-1)?.vote !== vote) votes.push({ term, vote });
    }
  }
  appendLine(join(directory, "votes.jsonl"), { member, votes } satisfies Votes);
}

export function votesOf(directory: string): Votes[] {
  return readLines(join(directory, "votes.jsonl"));
}
