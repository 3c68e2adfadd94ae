import { majority } from "../../../raft/quorum.ts";
import { electionTicksOf, type Replicator } from "./replicator.ts";

/**
 * Advances the first election after a start. As soon as a quorum is connected, it moves Raft's clock forward by almost
 * an election timeout. The random part of the timeout, pre-votes and the rules for votes do not change.
 */
export function advanceFirstElection(replicator: Replicator): void {
  const { config, env, memberId, machine, transport, enqueue } = replicator;
  const startedAt = env.now();
  const check = (): void => {
    if (replicator.isStopping || replicator.role.leader !== 0n || env.now() - startedAt > config.electionMs) return;
    const voters = machine.cluster.members().filter((member) => member.role === "voter");
    const up = voters.filter((member) => member.id === memberId || transport.activeSince(member.id) !== undefined);
    if (voters.length === 0 || up.length < majority(voters.length)) {
      replicator.scope.after(config.heartbeatMs / 2, check);
    } else if (voters.length === 1) {
      enqueue({ kind: "campaign" });
    } else {
      for (let tick = 0; tick < electionTicksOf(config) - 1; tick++) enqueue({ kind: "tick" });
    }
  };
  env.nextTurn(check);
}
