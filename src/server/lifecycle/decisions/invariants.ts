/**
 * What every decision must satisfy. The loop checks this before it executes an action, so that a mistake in a rule stops the member
 * instead of destroying data. Each condition uses only the member's own disk and settings, so no answer of a peer can break it.
 */
import { assert } from "../../../../raft/assert.ts";
import type { Finding } from "../inspect.ts";
import type { Action, DiskSituation } from "./actions.ts";

/** The findings with which each action may be executed. In particular, no action creates or fetches data over intact data. */
const ALLOWED_FINDINGS: Record<Action["kind"], readonly Finding["kind"][]> = {
  open: ["unopened"],
  adopt: ["etcd"],
  salvage: ["unopened", "blocked", "intact"],
  run: ["intact"],
  retire: ["intact"],
  giveUpBirth: ["intact"],
  join: ["intact", "damaged", "empty"],
  reopen: ["damaged"],
  force: ["intact"],
  distrust: ["intact"],
  checkSuccessor: ["intact"],
  discover: ["empty"],
  bootstrap: ["empty"],
  enter: ["empty"],
  readArchive: ["empty"],
  restore: ["empty"],
  apply: ["empty", "damaged", "removed"],
  fetch: ["empty", "damaged", "removed"],
  setAside: ["damaged", "removed"],
  wait: ["intact", "empty", "damaged", "removed"],
  refuse: ["blocked", "intact", "empty", "damaged", "removed"],
};

export function assertInvariants(action: Action, { config, finding, mayHeal }: DiskSituation): void {
  assert(
    ALLOWED_FINDINGS[action.kind].includes(finding.kind),
    `the action ${action.kind} does not fit the finding ${finding.kind}`,
  );
  if (action.kind === "salvage" || action.kind === "distrust")
    assert(mayHeal, "only a member that may heal gives up its data");
  if (action.kind === "bootstrap" || action.kind === "restore")
    assert(!config.join?.asReplica, "a replica creates no cluster");
  if (action.kind === "restore")
    assert(config.archive?.restores === true, "only --archive-restore restores the archive");
  if (action.kind === "fetch" && finding.ids !== undefined) {
    assert(action.ids.nodeID === finding.ids.nodeID, "a member heals with the id in its own log");
  }
}
