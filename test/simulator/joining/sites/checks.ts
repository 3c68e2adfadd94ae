/** What must hold for replicas and for a site that was given up. ../ledger.ts checks the writes and the histories. */
import type { Message } from "../../../../raft/types.ts";
import type { Fleet, Pod } from "../fleet.ts";
import type { Scene } from "../scene.ts";
import { type Stage, until } from "../stage.ts";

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
  return disk.paths().flatMap((path) => disk.peek(path).toString("latin1").match(/k\d+/g) ?? []);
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
