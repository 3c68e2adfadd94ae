/** The named states of a member: how the doctor learns them, and what it says about them. */
import { type MemberState, STATE_NAMES, type StateName } from "../../platform/member-state.ts";
import type { Metrics } from "../cli/connection/metrics.ts";

/** etcd does not have the metric. */
export function stateNameIn(metrics: Metrics | undefined): StateName | undefined {
  const current = metrics?.series("quorate_member_state").find(({ value }) => value === 1);
  return STATE_NAMES.find((name) => name === current?.labels["state"]);
}

/** Whether the member depends on others to leave this state. A healing member gives a reason only while it waits. */
export function isWaiting({ name, reason }: MemberState): boolean {
  return name === "waiting" || name === "removed" || (name === "healing" && reason !== undefined);
}

const START = "run.md#what-a-member-does-at-its-start";
const WAIT = "Wait. Its log shows the progress, or what it waits for.";

/** `does` follows the name of the member. */
export const STATE_WORDS = {
  opening: {
    does: "is opening its data",
    meaning: "It reads its data and compares it with its peers. A large store takes longer.",
    nextStep: WAIT,
    manual: START,
  },
  waiting: {
    does: "waits for others",
    meaning: "It cannot run until other members answer, or until you decide which data is right.",
    nextStep:
      "Remove the cause that it names. If no member has intact data, give the doctor the endpoints of all members: it then names the member for `quorate restore`.",
    manual: START,
  },
  joining: {
    does: "is joining",
    meaning: "A new member first gets a copy of the data. With --join, it then becomes a voter by itself.",
    nextStep: WAIT,
    manual: "change.md#add-replace-and-move-members",
  },
  healing: {
    does: "is healing",
    meaning: "It replaces lost or damaged data with a copy from the other members.",
    nextStep:
      "Keep the other members running. Its log shows what was wrong with its data, and what it waits for. If no member can " +
      "heal it, run the doctor again in half a minute: it then names the member for `quorate restore` or `quorate force-new-cluster`.",
    manual: "repair.md#how-a-member-heals-damaged-data",
  },
  restoring: {
    does: "restores the archive",
    meaning: "All initial members were empty. The others join when it has finished.",
    nextStep: WAIT,
    manual: START,
  },
  starting: {
    does: "is starting",
    meaning: "It has opened its data, and serves clients when it has caught up with a leader.",
    nextStep: WAIT,
    manual: START,
  },
  withdrawn: {
    does: "has withdrawn from the cluster",
    meaning:
      "Its data belongs to another timeline or branch than that of the other members, so it accepts no writes and does not vote.",
    nextStep:
      "Keep it running, because it may have the only copy of some writes. Give the doctor the endpoints of all members.",
    manual: "repair.md#a-virtual-machine-or-disk-that-was-rolled-back-or-cloned",
  },
  removed: {
    does: "was removed from the cluster",
    meaning: "Its process still runs, but its data is obsolete.",
    nextStep:
      "Stop it, and take it out of the endpoints of clients. If it should be a member, its log says what keeps it out.",
    manual: "change.md#add-replace-and-move-members",
  },
  stopping: {
    does: "is stopping",
    meaning: "It was told to stop, and hands over its work first.",
    nextStep:
      "Start it again when it has ended, unless it should leave. If it does not end, its log says what it waits for.",
    manual: "run.md#stop-a-member",
  },
} satisfies Record<Exclude<StateName, "serving">, object>;

/** Undefined if the member serves, or does not tell its state. */
export const wordsFor = (state: MemberState | undefined) =>
  state === undefined || state.name === "serving" ? undefined : STATE_WORDS[state.name];
