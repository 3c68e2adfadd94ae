/** What the nemesis records in the directory of a round. All times are those of `now`. */

import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** Milliseconds of CLOCK_MONOTONIC, which is the same in all processes. */
export function now(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** The content of round.json. */
export interface Round {
  readonly seed: number;
  readonly members: readonly string[];
  readonly network: "namespaces" | "loopback";
  readonly startedAt: number;
  /** All faults are undone. */
  readonly calmAt: number;
  readonly endedAt: number;
  readonly electionMs: number;
  /** The client URL of each member. */
  readonly endpoints?: Readonly<Record<string, string>>;
}

/** A fault that took effect, or an action of an operator. */
export interface FaultEvent {
  readonly kind: "fault";
  readonly name: string;
  readonly members: readonly string[];
  readonly detail: string;
  readonly from: number;
  readonly until: number;
}

export interface LeaderEvent {
  readonly kind: "leader";
  readonly member: string;
  readonly term: number;
  readonly at: number;
}

/** The state of a member after the calm. The hashes of all members are those of one revision. */
export interface EndEvent {
  readonly kind: "end";
  readonly member: string;
  readonly isBack: boolean;
  readonly revision: number;
  readonly hash: number;
  readonly at: number;
}

/** Something that fails the round, such as a member that ended without a cause. */
export interface ProblemEvent {
  readonly kind: "problem";
  readonly text: string;
  readonly at: number;
}

/** A line of events.jsonl. The lines are not ordered by time. */
export type ChaosEvent = FaultEvent | LeaderEvent | EndEvent | ProblemEvent;

/** Appends to a file with one JSON value on each line. */
export function appendLine(file: string, value: object): void {
  appendFileSync(file, `${JSON.stringify(value)}\n`);
}

export function readLines<Value>(file: string): Value[] {
  const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n") : [];
  return lines.filter((line) => line !== "").map((line) => JSON.parse(line));
}

export const recordEvent = (directory: string, event: ChaosEvent) => appendLine(join(directory, "events.jsonl"), event);
export const eventsOf = (directory: string) => readLines<ChaosEvent>(join(directory, "events.jsonl"));

export function roundOf(directory: string): Round {
  return JSON.parse(readFileSync(join(directory, "round.json"), "utf8"));
}
