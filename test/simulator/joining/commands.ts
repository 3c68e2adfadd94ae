/** The subcommands with which the simulated operator changes a cluster. */
import { ConfigError } from "../../../src/server/config/flag-values.ts";
import type { Host } from "../../../src/server/lifecycle/host.ts";
import { Channel } from "../../../src/server/lifecycle/joining/channel.ts";
import { setVoters } from "../../../src/tools/cli/members/set-voters.ts";
import { type Recovery, recover } from "../../../src/tools/cli/repair/force/force-command.ts";
import { createSimEnv } from "../sim-env.ts";
import type { Pod } from "./fleet.ts";
import { JOIN_TOKEN } from "./process.ts";
import { type Stage, until } from "./stage.ts";

/** Receives each line that a command prints. `interrupt` ends the command, like Ctrl-C. */
type OnLine = (line: string, interrupt: () => void) => void;
type Command = (context: Pick<Recovery, "env" | "channel" | "urls" | "say">) => Promise<void>;

export const namesOf = (pods: readonly Pod[]): string[] => pods.map(({ name }) => name);

/** Runs `quorate force-new-cluster` on the machine of the pod, and returns its output. */
export function forceNewCluster(stage: Stage, pod: Pod, options: Partial<Recovery>, onLine?: OnLine): Promise<string> {
  for (const each of stage.fleet.members) each.mayVote = true;
  return run(stage, pod, (context) => recover({ ...context, isLossConfirmed: false, ...options }), onLine);
}

/** Runs `quorate set-voters` on the machine of one of the voters, and returns its output. */
export function orderVoters(stage: Stage, voters: readonly Pod[], onLine?: OnLine): Promise<string> {
  for (const pod of voters) pod.mayVote = true;
  return run(stage, stage.random.pick(voters), (context) => setVoters({ ...context, names: namesOf(voters) }), onLine);
}

/** The operator repeats `quorate set-voters` until it has worked. */
export function moveVoters(stage: Stage, voters: readonly Pod[], onLine?: OnLine): Promise<void> {
  const isDone = async () => (await orderVoters(stage, voters, onLine)).includes("The voters are");
  return until(stage, `the voters are ${namesOf(voters)}`, isDone);
}

function run({ world, network, fleet, random }: Stage, pod: Pod, command: Command, onLine?: OnLine): Promise<string> {
  const owner = { name: "command", dead: false, heldUntil: 0 };
  const env = createSimEnv(world, owner, pod.clock, random);
  const askPeer: Host["askPeer"] = (...request) => network.ask(pod.number, owner, ...request);
  const channel = new Channel({ env, askPeer, joinToken: JOIN_TOKEN }, () => undefined);
  const urls = [...fleet.initialMembers(), pod].map(({ url }) => url);
  const lines: string[] = [];
  return new Promise((resolve, reject) => {
    const finish = (): void => resolve(lines.join("\n"));
    const interrupt = (): void => {
      world.note(owner.name, "is interrupted");
      owner.dead = true;
      finish();
    };
    const say = (line: string): void => {
      lines.push(line);
      world.note(owner.name, "says", line);
      onLine?.(line, interrupt);
    };
    command({ env, channel, urls, say })
      .catch((error: unknown) => (error instanceof ConfigError ? say(error.message) : reject(error)))
      .then(finish);
  });
}
