import { getHeapStatistics } from "node:v8";
import { hexId } from "../../../api/ids.ts";
import type { Server } from "../../member/server.ts";
import { openFilesLimit, residentBytes } from "../metrics/process-use.ts";

const ROLES = {
  leader: "StateLeader",
  follower: "StateFollower",
  candidate: "StateCandidate",
  precandidate: "StatePreCandidate",
} as const;
const STATES = { probe: "StateProbe", replicate: "StateReplicate", snapshot: "StateSnapshot" } as const;

/** Returns the variables of /debug/vars as JSON. They have the names that Go programs and etcd use. */
export function debugVariables(server: Server, cmdline: readonly string[]): string {
  const { used_heap_size, total_heap_size, external_memory } = getHeapStatistics();
  const used = used_heap_size + external_memory;
  return `${JSON.stringify({
    cmdline,
    file_descriptor_limit: openFilesLimit() ?? 0,
    memstats: {
      Alloc: used,
      Sys: residentBytes() ?? 0,
      HeapAlloc: used,
      HeapSys: total_heap_size + external_memory,
      HeapInuse: used,
    },
    "raft.status": raftStatus(server),
  })}\n`;
}

function raftStatus(server: Server): object {
  const { id, term, vote, commit, leader, role, applied, progress, transferee } = server.measure().raft;
  return {
    id: hexId(id),
    term,
    vote: hexId(vote),
    commit,
    lead: hexId(leader),
    raftState: ROLES[role],
    applied,
    progress: Object.fromEntries(
      progress.map((peer) => [hexId(peer.id), { match: peer.match, next: peer.next, state: STATES[peer.state] }]),
    ),
    leadtransferee: hexId(transferee),
  };
}
