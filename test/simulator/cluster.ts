import { memberIdOf } from "../../src/api/ids.ts";
import type { Config } from "../../src/config/config.ts";
import { createMachine, type Machine } from "./machine.ts";
import { Life, type LifeDeps } from "./member-life.ts";
import { currentProgram, type Program } from "./program.ts";
import type { Random } from "./random.ts";
import type { Roster } from "./roster.ts";
import { createDiskState } from "./sim-disk.ts";
import { hostOf, peerUrl } from "./sim-network.ts";
import type { Plan } from "./swarm.ts";

export const TOKEN = "simulated";

/** The first members of the plan, by id. */
export function foundersOf(plan: Plan): ReadonlyMap<bigint, number> {
  const numbers = Array.from({ length: plan.members }, (_, i) => i + 1);
  return new Map(numbers.map((number) => [memberIdOf([peerUrl(number)], TOKEN), number]));
}

/** The data with which a first member starts. */
export type Prepared = Pick<Machine, "disk">;

/** All machines, and the plan for their members. */
export interface Cluster {
  /** By number, starting with 1. */
  readonly machines: readonly Machine[];
  readonly roster: Roster;
  /** Adds a machine for a new member. It is switched off. */
  add(): Machine;
  start(machine: Machine): void;
  /** The machine of the member that considers itself leader, in the newest term. */
  leader(): Machine | undefined;
}

/** The probability that a machine starts with the released version, and that a restart upgrades it. */
const STARTS_RELEASED = 0.5;
const UPGRADES = 0.2;

/** If `released` is given, some members run that version. */
export function createCluster(
  plan: Plan,
  random: Random,
  machines: Machine[],
  deps: LifeDeps,
  prepared: readonly Prepared[],
  released?: Program,
): Cluster {
  const add = (): Machine => {
    const number = machines.length + 1;
    const own = random.split(`machine ${number}`);
    const rate = 1 + plan.drift * own.real(-1, 1);
    const clock = { turnMs: plan.turnMs, starvedMs: 0, rate, wallOffsetMs: own.real(-500, 500) };
    const diskState = createDiskState(plan.syncMs, plan.storeFlushMs);
    const program = released !== undefined && own.split("program").chance(STARTS_RELEASED) ? released : currentProgram;
    const machine = {
      ...createMachine(number, number <= plan.members, clock, diskState, own, program),
      ...prepared[number - 1],
    };
    machines.push(machine);
    return machine;
  };
  while (machines.length < plan.members) add();
  const { roster } = deps;
  const configs = new Map<Program, Map<string, Config>>();
  const configOf = ({ program }: Machine, words: readonly string[]): Config => {
    const known = configs.get(program) ?? new Map<string, Config>();
    configs.set(program, known);
    const line = words.join(" ");
    const config = known.get(line) ?? program.configOf(words, plan);
    known.set(line, config);
    return config;
  };
  return {
    machines,
    roster,
    add,
    start: (machine) => {
      if (machine.life !== undefined || machine.retired) return;
      if (machine.program !== currentProgram && machine.lives > 0) {
        if (machine.random.split(`upgrade ${machine.lives}`).chance(UPGRADES)) {
          machine.program = currentProgram;
          deps.counts.add("member upgraded");
        }
      }
      if (machine.program !== currentProgram) deps.counts.add("released version started");
      new Life(machine, configOf(machine, commandLine(machine, plan, roster)), deps);
    },
    leader: () => {
      let found: { readonly machine: Machine; readonly term: number } | undefined;
      for (const machine of machines) {
        const server = machine.life?.member?.server;
        const status = server?.status();
        if (server === undefined || status?.leader !== server.memberId) continue;
        if (found === undefined || status.raftTerm > found.term) found = { machine, term: status.raftTerm };
      }
      return found?.machine;
    },
  };
}

/** The command line of a member. A joining member gets the current member list. */
function commandLine(machine: Machine, plan: Plan, { newest }: Roster): string[] {
  const { number } = machine;
  // A member that has to heal gets the current list, too.
  const isFounder = machine.isFounder && !(plan.heals && machine.damage !== "none");
  const urls = isFounder
    ? Array.from({ length: plan.members }, (_, i) => peerUrl(i + 1))
    : newest.records.flatMap(({ peerURLs }) => peerURLs);
  const flags: Record<string, string | number> = {
    name: `m${number}`,
    "data-dir": "/data",
    "initial-advertise-peer-urls": urls.find((url) => hostOf(url) === number) ?? peerUrl(number),
    "initial-cluster": urls.map((url) => `m${hostOf(url)}=${url}`).join(),
    "initial-cluster-token": TOKEN,
    ...(isFounder ? {} : { "initial-cluster-state": "existing" }),
    ...(plan.heals ? { heal: "true" } : {}),
    "heartbeat-interval": plan.heartbeatMs,
    "election-timeout": plan.electionMs,
    "pre-vote": String(plan.preVote),
    "snapshot-catchup-entries": plan.windowEntries,
    "max-wals": plan.keepSegments,
    "wal-segment-bytes": plan.segmentBytes,
    "compaction-batch-limit": plan.compactionBatch,
    "watch-progress-notify-interval": `${plan.progressNotifyMs}ms`,
    "backend-batch-interval": `${plan.flushMs}ms`,
    // Makes the names in the certificates of clients their users.
    ...(plan.users === undefined ? {} : { "client-cert-auth": "true" }),
    ...(plan.leaseCheckpoints ? { "feature-gates": "LeaseCheckpoint=true" } : {}),
    ...(plan.tinyLimits ? { "max-request-bytes": 3_000, "max-txn-ops": 4 } : {}),
    ...(plan.membership === undefined
      ? {}
      : { "strict-reconfig-check": String(plan.membership.strict), "max-learners": plan.membership.maxLearners }),
  };
  return Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
}
