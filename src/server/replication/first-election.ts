import { majority } from "../../../raft/quorum.ts";
import { NONE } from "../../../raft/types.ts";
import { electionTicksOf, type Replicator } from "./replicator.ts";
import { nextTurn } from "./timers.ts";

/** A member waits this many heartbeat intervals for a sign of a leader. */
const LISTENING_HEARTBEATS = 1.5;
/** The default. Operators raise the timeout of a member that should not lead, so such a member keeps the random part. */
const USUAL_ELECTION_MS = 1_000;

/**
 * Advances the first election after a start. Pre-votes and the rules for votes do not change.
 *
 * As soon as a quorum is connected, Raft's clock skips the fixed part of the election timeout, as in etcd. Once all voters are connected,
 * no voter with a newer log can still arrive, so the member listens for a leader, and then also skips the random part.
 */
export async function advanceFirstElection(replicator: Replicator, isBootstrapping: boolean): Promise<void> {
  const { config, env, memberId, machine, transport, scope, enqueue } = replicator;
  const endAt = env.now() + config.electionMs;
  const voters = () => machine.cluster.members().filter(({ role }) => role === "voter");
  const isLeaderless = (): boolean => !replicator.isStopping && replicator.role.leader === NONE;
  const areConnected = async (neededOf: (voters: number) => number): Promise<boolean> => {
    while (isLeaderless() && env.now() <= endAt) {
      const up = voters().filter(({ id }) => id === memberId || transport.activeSince(id) !== undefined);
      if (up.length > 0 && up.length >= neededOf(voters().length)) return true;
      await scope.sleep(config.heartbeatMs / 4);
    }
    return false;
  };
  // With one more tick, the member would give up a leader whose heartbeat has just arrived.
  const skipAlmostTimeout = (): void => {
    for (let tick = 0; tick < electionTicksOf(config) - 1; tick++) enqueue({ kind: "tick" });
  };

  await nextTurn(env);
  const { term } = replicator.role;
  if (!(await areConnected(majority))) return;
  if (voters().length === 1) return enqueue({ kind: "campaign" });
  skipAlmostTimeout();

  // Without pre-vote, simultaneous campaigns split the vote. New members drop each other's messages at first (lost-disk-check.ts).
  if (!config.preVote || isBootstrapping || config.electionMs > USUAL_ELECTION_MS) return;
  if (!(await areConnected((all) => all))) return;
  await scope.sleep(LISTENING_HEARTBEATS * config.heartbeatMs);
  // A new term means that an election is under way.
  if (isLeaderless() && replicator.role.term === term) skipAlmostTimeout();
}
