import { type Config, parseConfig } from "../../src/server/config/config.ts";
import type { Host, RunnerEvents } from "../../src/server/lifecycle/host.ts";
import { MemberRunner } from "../../src/server/lifecycle/runner.ts";
import type { Member } from "../../src/server/member/member.ts";
import { clientServices } from "../../src/server/services/client-services.ts";
import { PendingTimers } from "./pending-timers.ts";
import { limitsOfPlan } from "./sim-limits.ts";
import type { Plan } from "./swarm.ts";

/** A version of Quorate that simulated members run. */
export interface Program {
  readonly configOf: (words: readonly string[], plan: Plan) => Config;
  readonly openLife: typeof openLife;
  readonly clientServices: typeof clientServices;
}

export const currentProgram: Program = { configOf, openLife, clientServices };

export interface MemberLife {
  readonly member: Member;
  serve(): Promise<void>;
  end(graceMs: number): Promise<void>;
}

/** Runs the real loop up to the end of one incarnation. The checkers follow each incarnation as a process of its own. */
function openLife(config: Config, host: Host, events: RunnerEvents & { onReplaced(): void }): Promise<MemberLife> {
  return new Promise((resolve, reject) => {
    const timers = new PendingTimers();
    const end = (graceMs: number): Promise<void> => runner.kill(graceMs).then(() => timers.expectNone());
    const attachPorts: Host["attachPorts"] = async (member, ...rest) => {
      resolve({ member, serve: () => started, end });
      const ports = await host.attachPorts(member, ...rest);
      const close = (graceMs: number, isReplaced?: boolean): Promise<void> => {
        if (isReplaced) runner.kill().catch(events.onFatal);
        if (isReplaced) events.onReplaced();
        return ports.close(isReplaced ? 0 : graceMs);
      };
      return { ...ports, close };
    };
    const runner = new MemberRunner(config, { ...host, env: timers.watch(host.env), attachPorts }, events);
    const started = runner.start();
    started.catch(reject);
  });
}

function configOf(words: readonly string[], plan: Plan): Config {
  const parsed = parseConfig(words, {}, () => "");
  if (parsed.kind !== "run") throw new Error("a configuration that does not run");
  // Simulated clients have the names of certificates without TLS.
  return { ...parsed.config, limits: limitsOfPlan(plan), protectionGaps: [] };
}

/** The content of the bundle of a released version (released/bundle.ts). */
export interface ReleasedProgram {
  readonly program: Program;
}

/** Leaves out what the first release does not have: growth from restored data, and users. */
export function planWithReleased(plan: Plan): Plan {
  return { ...plan, origin: "empty", users: undefined };
}
