/** What must hold for replicas and for a site that was given up. ../ledger.ts checks the writes and the timelines. */

import type { Message } from "../../../../raft/types.ts";
import {
  blockBytesAt,
  directoryAt,
  HEADER_BYTES,
  isIntact,
  readDirectory,
  valuesOf,
} from "../../../../storage/store/block.ts";
import type { Fleet, Pod } from "../fleet.ts";
import type { Scene } from "../scene.ts";
import { type Stage, until, writeAt } from "../stage.ts";

/** Two clusters must have found each other after this time without faults. */
export const MEETING_MS = 8_000;
/** Production may refuse writes for this long, because a leader may hand over to a preferred one. */
const PAUSE_MS = 10_000;
const PROBE_EVERY_MS = 1_000;

/** Called for each message that a machine sends. A replica takes no part in elections. */
export function checkVote({ checked, fail }: Scene, fleet: Fleet, host: number, { type }: Message): void {
  if (fleet.standby.length === 0 || (type !== "MsgPreVote" && type !== "MsgVote" && type !== "MsgVoteResp")) return;
  checked.add("votes compared with roles");
  const pod = fleet.all.find(({ number }) => number === host);
  if (pod?.mayVote === false)
    fail("members", `the replica ${pod.name} sends ${type}, although no operator has promoted it`);
}

/**
 * Notes the acknowledged writes in the logs of these members. The returned function checks that one of them still has each write, in
 * its state or in any file.
 */
export function noteCopies({ ledger, checked, fail }: Stage, pods: readonly Pod[]): () => void {
  const logged = new Set(pods.flatMap(keysInFiles));
  const applied = pods.flatMap(({ process }) => (process?.server ? ledger.acknowledgedAt(process.server) : []));
  const keys = [...new Set(applied)].filter((key) => logged.has(key));
  return () => {
    const stored = new Set(pods.flatMap(keysInFiles));
    const states = pods.flatMap(({ process }) => process?.applied?.mvcc ?? []);
    const lost = keys.filter((key) => !stored.has(key) && !states.some((mvcc) => mvcc.get(key, mvcc.currentRevision)));
    if (lost.length > 0) fail("durability", `${pods.map(({ name }) => name)} have discarded the writes ${lost}`);
    checked.add("last copies found", keys.length);
  };
}

function keysInFiles({ disk }: Pod): string[] {
  const contentOf = (path: string): Buffer[] => (path.endsWith(".seg") ? valuesIn(disk.peek(path)) : [disk.peek(path)]);
  return disk
    .paths()
    .flatMap(contentOf)
    .flatMap((bytes) => bytes.toString("latin1").match(/k\d+/g) ?? []);
}

/** The rows of a segment, up to its first damage. Compression hides some keys in the file itself. */
function valuesIn(segment: Buffer): Buffer[] {
  const values: Buffer[] = [];
  for (let at = 0; at + HEADER_BYTES <= segment.length; at += blockBytesAt(segment, at)) {
    const block = segment.subarray(at, at + blockBytesAt(segment, at));
    if (!isIntact(block)) return [...values, segment.subarray(at)];
    let valueBytes = 0;
    readDirectory(
      block,
      (_main, _change, length) => {
        valueBytes += length;
      },
      directoryAt(block),
    );
    values.push(valuesOf(block, valueBytes));
  }
  return values;
}

/** The link between two clusters has returned. After MEETING_MS, the ledger fails the run if one of `yielding` acknowledges a write. */
export async function expectOneWriter(stage: Stage, staying: readonly Pod[], yielding: readonly Pod[]): Promise<void> {
  const { faults, ledger, checked, sleep } = stage;
  await sleep(faults.leftMs);
  await writeAt(stage, staying);
  await sleep(MEETING_MS);
  ledger.takeBack(yielding);
  for (const { process } of yielding) if (process) void ledger.write(process);
  await writeAt(stage, staying);
  checked.add("meetings of two clusters");
}

/** These members must take writes in their present timeline during `work`, and after it. */
export async function expectServing(stage: Stage, pods: readonly Pod[], work: () => Promise<void>): Promise<void> {
  const { world, ledger, checked, sleep, fail } = stage;
  const { timeline } = ledger;
  const probe = async (): Promise<void> => {
    for (const pod of pods) {
      const limit = world.schedule(undefined, PAUSE_MS, "patience", () =>
        fail("production", `${pod.name} takes no writes: ${pod.process?.state} ${pod.process?.lastLogged}`),
      );
      await writeAt(stage, [pod]);
      limit.cancel();
      if (ledger.timeline !== timeline)
        fail("production", `${ledger.timeline} has replaced ${timeline} without an override`);
      checked.add("writes beside a drill or a mistake");
    }
  };
  const ended = work().then(() => true);
  while (!(await Promise.race([ended, sleep(PROBE_EVERY_MS)]))) if (!ledger.isIdle) await probe();
  await probe();
}

/** Waits until these members have withdrawn and marked their data. The ledger fails the run if one of them serves after that. */
export async function expectRetired(stage: Stage, pods: readonly Pod[]): Promise<void> {
  const { faults, ledger, checked, sleep, world } = stage;
  const hasRetired = ({ process, disk }: Pod): boolean =>
    process?.state === "withdrawn" &&
    disk
      .crash(() => 0)
      .paths()
      .some((path) => path.includes("/superseded-"));
  await sleep(faults.leftMs);
  await until(stage, "the old site has stopped serving", () => pods.every(hasRetired));
  ledger.takeBack(pods);
  checked.add("retired members", pods.length);
  world.note("old site", "has retired");
}
