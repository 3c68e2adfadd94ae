import { type Config, parseConfig } from "../../src/config/config.ts";
import type { Limits } from "../../src/config/limits.ts";
import { openLife } from "../../src/member/lifecycle/incarnation.ts";
import { clientServices } from "../../src/services/client-services.ts";
import { limitsOfPlan } from "./sim-limits.ts";
import type { Plan } from "./swarm.ts";

/** A version of Quorate that simulated members run. */
export interface Program {
  readonly configOf: (words: readonly string[], plan: Plan) => Config;
  readonly openLife: typeof openLife;
  readonly clientServices: typeof clientServices;
}

export const currentProgram: Program = { configOf, openLife, clientServices };

function configOf(words: readonly string[], plan: Plan): Config {
  const parsed = parseConfig(words, {}, () => "");
  if (parsed.kind !== "run") throw new Error("a configuration that does not run");
  // Simulated clients have the names of certificates without TLS.
  return { ...parsed.config, limits: limitsOfPlan(plan), protectionGaps: [] };
}

/** The content of the bundle of a released version (released/bundle.ts). */
export interface ReleasedProgram {
  readonly program: Program;
  readonly setLimits: (limits: Limits) => void;
}

/** Leaves out what the first release does not have: growth from restored data, users, and the remaining time of leases in the log. */
export function planWithReleased(plan: Plan): Plan {
  return { ...plan, origin: "empty", users: undefined, leaseCheckpoints: false };
}
