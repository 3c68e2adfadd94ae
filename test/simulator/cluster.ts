import { memberIdOf } from "../../src/api/ids.ts";
import type { Config } from "../../src/server/config/config.ts";
import type { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { getOrCreate } from "./collections.ts";
import { Machine } from "./machine.ts";
import { Life, type LifeDeps } from "./member-life.ts";
import { currentProgram, type Program } from "./program.ts";
import { priorityOf } from "./roles.ts";
import { Roster } from "./roster.ts";
import { ARCHIVE_URL } from "./sim-archive.ts";
import { hostOf, peerUrl } from "./sim-network.ts";
import type { Plan } from "./swarm.ts";

export const TOKEN = "simulated";

/** The probability that a machine starts with the released version, and that a restart upgrades it. */
const STARTS_RELEASED = 0.5;
const UPGRADES = 0.2;

/** All machines, and the plan for their members. */
export class Cluster {
  /** By number, starting with 1. */
  readonly machines: Machine[] = [];
  readonly roster: Roster;
  readonly #deps: LifeDeps;
  readonly #released: Program | undefined;
  readonly #configs = new Map<string, Config>();

  /** `disks` have the data of the first members, if there is any. If `released` is given, some members run that version. */
  constructor(deps: Omit<LifeDeps, "cluster">, disks: readonly MemoryDisk[], released: Program | undefined) {
    this.#deps = { ...deps, cluster: this };
    this.#released = released;
    this.roster = new Roster(this.machines);
    for (let number = 1; number <= deps.plan.members; number++) {
      const machine = this.add();
      machine.disk = disks[number - 1] ?? machine.disk;
      this.roster.addInitialMember(memberIdOf([peerUrl(number)], TOKEN), number);
    }
  }

  /** Adds a machine for a new member. It is switched off. */
  add(): Machine {
    const number = this.machines.length + 1;
    const machine = new Machine(number, this.#deps.plan, this.#deps.random.split(`machine ${number}`));
    if (this.#released && machine.random.split("program").chance(STARTS_RELEASED)) machine.program = this.#released;
    this.machines.push(machine);
    return machine;
  }

  start(machine: Machine): void {
    const { plan, counts } = this.#deps;
    if (machine.life !== undefined || machine.retired || machine.isSwitchedOff) return;
    if (machine.program !== currentProgram) {
      const isUpgraded = machine.lives > 0 && machine.random.split(`upgrade ${machine.lives}`).chance(UPGRADES);
      if (isUpgraded) machine.program = currentProgram;
      counts.add(isUpgraded ? "member upgraded" : "released version started");
    }
    const words = commandLine(machine, plan, this.roster);
    const key = `${machine.program === currentProgram} ${words}`;
    const config = getOrCreate(this.#configs, key, () => machine.program.configOf(words, plan));
    new Life(machine, config, this.#deps);
  }

  /** The machine of the member that considers itself leader, in the newest term. */
  leader(): Machine | undefined {
    let found: { readonly machine: Machine; readonly term: number } | undefined;
    for (const machine of this.machines) {
      const server = machine.life?.member?.server;
      const status = server?.status();
      if (server === undefined || status?.leader !== server.memberId) continue;
      if (found === undefined || status.raftTerm > found.term) found = { machine, term: status.raftTerm };
    }
    return found?.machine;
  }

  /** The members that clients know: the current ones, and removed ones that still run. */
  known(): number[] {
    const known = this.machines.filter(
      ({ number, life }) => life?.booted !== undefined || this.roster.isMember(number),
    );
    return known.map(({ number }) => number);
  }

  /** The voters that still take part in the run. */
  activeVoters(): Machine[] {
    return this.roster.newest.voters
      .flatMap((number) => this.machines[number - 1] ?? [])
      .filter(({ retired }) => !retired);
  }

  /** The same, including replicas. All of them must serve clients. */
  activeServers(): Machine[] {
    return [...this.activeVoters(), ...this.activeMembers().filter(({ number }) => this.roster.isReplica(number))];
  }

  /** The same, including all learners. */
  activeMembers(): Machine[] {
    return this.machines.filter(({ number, retired }) => !retired && this.roster.isMember(number));
  }
}

/** The command line of a member. A joining member gets the current member list. */
function commandLine(machine: Machine, plan: Plan, { newest }: Roster): string[] {
  const { number } = machine;
  // A member that has to heal gets the current list, too.
  const isInitialMember = machine.isInitialMember && !(plan.heals && machine.damage !== "none");
  const urls = isInitialMember
    ? Array.from({ length: plan.members }, (_, i) => peerUrl(i + 1))
    : newest.records.flatMap(({ peerURLs }) => peerURLs);
  const flags: Record<string, string | number> = {
    name: `m${number}`,
    "data-dir": "/data",
    "initial-advertise-peer-urls": urls.find((url) => hostOf(url) === number) ?? peerUrl(number),
    "initial-cluster": urls.map((url) => `m${hostOf(url)}=${url}`).join(),
    "initial-cluster-token": TOKEN,
    ...(isInitialMember ? {} : { "initial-cluster-state": "existing" }),
    ...(plan.heals ? { heal: "true", "scrub-interval": `${plan.scrubMs}ms` } : {}),
    ...(plan.archive && {
      archive: ARCHIVE_URL,
      "archive-interval": `${plan.archive.intervalMs}ms`,
      "archive-retention": `${plan.archive.retentionMs}ms`,
    }),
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
    // With checkpoints, every second member has the default, and so marks them.
    ...(plan.leaseCheckpoints && number % 2 === 0
      ? {}
      : { "feature-gates": `LeaseCheckpoint=${plan.leaseCheckpoints}` }),
    ...(plan.tinyLimits ? { "max-request-bytes": 3_000, "max-txn-ops": 4 } : {}),
    ...(plan.priorities && { "leader-priority": priorityOf(machine, plan.priorities) }),
    ...(plan.strandedLeaders && { "max-learners": plan.strandedLeaders.learners }),
    ...(plan.membership === undefined
      ? {}
      : { "strict-reconfig-check": String(plan.membership.strict), "max-learners": plan.membership.maxLearners }),
  };
  return Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
}
