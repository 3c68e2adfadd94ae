import { must } from "../../../raft/assert.ts";
import type { ConfState } from "../../../raft/types.ts";
import type { Backend, Bucket } from "../../../storage/backend.ts";
import type { Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { CONF_STATE, CONSISTENT_INDEX, decodeUint64, TERM } from "../../../storage/schema.ts";
import { parseConfStateJson } from "../../../storage/stored-json.ts";
import { AlarmList } from "./alarms.ts";
import { Machine } from "./apply.ts";
import { AuthState } from "./auth/auth-state.ts";
import { ClusterState } from "./cluster.ts";
import { Lessor } from "./lessor.ts";
import type { StateMachine } from "./machine.ts";

/** All rows of the buckets that the state machine holds in memory, in any order. Rows of other buckets are ignored. */
export interface BucketRows {
  readonly [bucket: string]: readonly (readonly [key: string, value: Uint8Array])[];
}

/**
 * Opens the state machine with the content of the backend, which may be empty. `leased` maps keys to leases, as found
 * when the multi-version store was restored. The result of an entry must not depend on any setting of a member; see
 * ClusterState for the one exception, `maxLearners`.
 */
export function openStateMachine(
  backend: Backend,
  mvcc: Mvcc,
  leased: ReadonlyMap<string, bigint>,
  rows: BucketRows,
  maxLearners = 1,
  answerBytes?: number,
): StateMachine {
  const of = (bucket: Bucket) => must(rows[bucket], `the rows of bucket ${bucket} were not read`);
  const cluster = new ClusterState(backend, maxLearners, of("members"), of("members_removed"));
  return new Machine(
    backend,
    {
      mvcc,
      answerBytes,
      lessor: new Lessor(backend, of("lease"), leased),
      cluster,
      alarms: new AlarmList(backend, cluster, of("alarm")),
      auth: new AuthState(backend, of("auth"), of("authUsers"), of("authRoles")),
    },
    { ...storedPoint(backend), confState: storedConfState(backend) },
  );
}

/** The last entry that the store contains. Index and term are 0 if there is none. */
export function storedPoint(backend: Backend): { readonly index: number; readonly term: number } {
  const stored = (key: string): number => {
    const value = backend.get("meta", key);
    return value === undefined ? 0 : decodeUint64(value);
  };
  return { index: stored(CONSISTENT_INDEX), term: stored(TERM) };
}

function storedConfState(backend: Backend): ConfState {
  const value = backend.get("meta", CONF_STATE);
  if (value === undefined) return { voters: [], learners: [] };
  return parseConfStateJson(Buffer.from(value).toString());
}
