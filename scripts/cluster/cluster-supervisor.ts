import { removeClusterFile, writeClusterFile } from "./cluster-file.ts";
import * as messages from "./cluster-messages.ts";
import type { ClusterPlan, MemberPlan } from "./cluster-plan.ts";
import { findLeader } from "./find-leader.ts";
import { LocalMember, type MemberEnd } from "./local-member.ts";
import { appendToLog } from "./log-file.ts";

/** A killed member is started again after this time, in which a user can see the others work without it. */
const RESTART_DELAY_MS = 5_000;
/** Signals that others send. A member that ends in another way has a fault, which a restart would only repeat. */
const KILLS: readonly string[] = ["SIGKILL", "SIGTERM", "SIGINT", "SIGHUP"];
/** A Ctrl-C arrives twice: from the terminal and from npm. */
const SAME_SIGNAL_MS = 1_000;
/** A start that takes longer is reported. */
const START_LIMIT_MS = 30_000;
/** If no leader is found in this time, the message does not name one. */
const LEADER_LIMIT_MS = 10_000;
const LEADER_STEP_MS = 200;

/** Runs the members of a cluster until all of them have ended. */
export class ClusterSupervisor {
  readonly #cluster: ClusterPlan;
  readonly #style: messages.Style;
  readonly #members: readonly LocalMember[];
  /** Logs that could not be written, so that this is said only once. */
  readonly #lostLogs = new Set<string>();
  #isAnnounced = false;
  #stoppingSince: number | undefined;
  #hasFailed = false;
  #isSilent = false;
  #finish: (exitCode: number) => void = () => undefined;

  constructor(cluster: ClusterPlan, style: messages.Style) {
    this.#cluster = cluster;
    this.#style = style;
    const events = {
      started: () => this.#record(),
      logged: ({ plan }: LocalMember, line: string) => this.#log(plan, line),
      ready: (member: LocalMember) => this.#onReady(member),
      ended: (member: LocalMember, end: MemberEnd) => this.#onEnded(member, end),
    };
    this.#members = cluster.members.map((plan) => new LocalMember(cluster, plan, events));
  }

  /** Resolves to the exit code. */
  run(): Promise<number> {
    // The reader has gone, as after `npm start -- --verbose | head`. All further writes would fail, too.
    process.stdout.on("error", () => {
      this.#isSilent = true;
      this.#stop();
    });
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => this.#stop());
    return new Promise((resolve) => {
      this.#finish = resolve;
      this.#say(messages.startMessage(this.#cluster));
      for (const member of this.#members) member.start();
      setTimeout(() => this.#reportDelay(), START_LIMIT_MS).unref();
    });
  }

  #onReady({ plan }: LocalMember): void {
    if (this.#isAnnounced) void this.#sayWithLeader((leader) => messages.backMessage(plan, leader));
    else this.#announceWhenComplete();
  }

  /** Members that have failed do not delay the announcement of the others. */
  #announceWhenComplete(): void {
    const states = this.#members.map(({ state }) => state);
    const isComplete = states.includes("ready") && states.every((state) => state === "ready" || state === "ended");
    if (this.#isAnnounced || !isComplete) return;
    this.#isAnnounced = true;
    const plans = this.#plansOf("ready");
    void this.#sayWithLeader((leader) => messages.readyMessage(plans, leader, this.#style));
  }

  async #sayWithLeader(message: (leader: string | undefined) => string): Promise<void> {
    const deadline = Date.now() + LEADER_LIMIT_MS;
    let leader: MemberPlan | undefined;
    // In short steps, so that a stop does not wait for a leader.
    while (leader === undefined && this.#stoppingSince === undefined && Date.now() < deadline) {
      leader = await findLeader(this.#plansOf("ready"), LEADER_STEP_MS);
    }
    if (this.#stoppingSince === undefined) this.#say(message(leader?.name));
  }

  #reportDelay(): void {
    const waiting = this.#plansOf("starting");
    if (this.#isAnnounced || this.#stoppingSince !== undefined || waiting.length === 0) return;
    this.#say(messages.delayMessage(this.#cluster, waiting, this.#style));
  }

  #onEnded(member: LocalMember, end: MemberEnd): void {
    const { plan } = member;
    if (this.#stoppingSince !== undefined) {
      if (end.code !== 0 && end.signal !== "SIGTERM") this.#reportFailure(plan, end);
    } else if (end.signal !== null && KILLS.includes(end.signal)) {
      this.#say(messages.killedMessage(plan, end.signal, RESTART_DELAY_MS / 1000, this.#style));
      member.startAfter(RESTART_DELAY_MS);
    } else {
      if (end.code === 0) this.#say(messages.removedMessage(plan));
      else this.#reportFailure(plan, end);
      this.#announceWhenComplete();
    }
    this.#finishWhenEnded();
  }

  #reportFailure(plan: MemberPlan, end: MemberEnd): void {
    this.#hasFailed = true;
    this.#say(messages.failedMessage(plan, end, this.#style));
  }

  #finishWhenEnded(): void {
    if (this.#members.some(({ state }) => state !== "ended")) return;
    removeClusterFile(this.#cluster.dataDir);
    this.#say(this.#stoppingSince === undefined ? "No member runs any more." : "Stopped.");
    this.#finish(this.#hasFailed ? 1 : 0);
  }

  #stop(): void {
    const now = Date.now();
    if (this.#stoppingSince !== undefined) {
      if (now > this.#stoppingSince + SAME_SIGNAL_MS) this.#say("Still waiting for the members to stop.");
      return;
    }
    this.#stoppingSince = now;
    // The terminal has printed ^C.
    this.#say(`${process.stdout.isTTY ? "\n" : ""}${messages.stopMessage(this.#cluster)}`);
    for (const member of this.#members) member.stop();
    this.#finishWhenEnded();
  }

  /** Tells scripts/kill-leader.sh which members run. */
  #record(): void {
    const running = this.#members.flatMap(({ plan: { name, clientPort }, pid }) =>
      pid === undefined ? [] : [{ name, clientPort, pid }],
    );
    try {
      writeClusterFile(this.#cluster.dataDir, running);
    } catch (error) {
      this.#say(`scripts/kill-leader.sh does not find this cluster: ${messageOf(error)}`);
    }
  }

  #log({ name, logFile }: MemberPlan, line: string): void {
    if (this.#cluster.isVerbose) this.#say(`${name} | ${line}`);
    try {
      appendToLog(logFile, line);
      this.#lostLogs.delete(name);
    } catch (error) {
      if (!this.#lostLogs.has(name)) this.#say(messages.lostLogMessage(logFile, messageOf(error), this.#style));
      this.#lostLogs.add(name);
    }
  }

  #plansOf(state: LocalMember["state"]): readonly MemberPlan[] {
    return this.#members.filter((member) => member.state === state).map(({ plan }) => plan);
  }

  #say(text: string): void {
    if (!this.#isSilent) process.stdout.write(`${text}\n`);
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
