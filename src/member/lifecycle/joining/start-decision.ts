/** Decides what a process without usable data does. Pure. docs/architecture.md explains why it never founds a second cluster. */
import { majority } from "../../../../raft/quorum.ts";
import {
  type Answers,
  hasUrls,
  isAt,
  isSameCluster,
  labelOf,
  type Presence,
  presencesIn,
  type Seat,
  SILENT,
  type View,
} from "./messages.ts";

export interface StartFacts {
  readonly own: Presence;
  /** Where the data on its disk is from, as far as it has any. */
  readonly former: { readonly clusterId?: string | undefined; readonly historyId?: string | undefined };
  /** The id that a founder at each of its URLs has. */
  readonly founderIds: readonly string[];
  /** From all founders, and from all members of which it has heard. */
  readonly answers: Answers;
}

export type StartDecision =
  | { readonly kind: "found" }
  /** Asks the member at this URL for a seat (seating.ts), and then heals. */
  | { readonly kind: "apply"; readonly url: string }
  /** Starts with an empty log. `member add` has made it the second voter, so there is no majority without it. */
  | { readonly kind: "enter"; readonly seats: readonly Seat[] }
  | { readonly kind: "wait" | "refuse"; readonly reason: string };

interface Witness {
  readonly url: string;
  readonly view: View;
}

const wait = (reason: string): StartDecision => ({ kind: "wait", reason });

export function decideStart(facts: StartFacts): StartDecision {
  const { own, former, answers } = facts;
  const witnesses = [...answers].flatMap(([url, answer]) =>
    typeof answer !== "string" && answer.phase !== "empty" && answer.view ? { url, view: answer.view } : [],
  );
  const [latest] = witnesses.toSorted((a, b) => byLatestLog(a.view, b.view));
  if (latest === undefined) return decideFounding(own, answers);
  const led = witnesses.filter(({ view }) => view.leaderId !== undefined);
  const sponsor = led.find(({ view }) => view.leaderId === view.memberId) ?? led[0];
  const { url, view } = sponsor ?? latest;
  const rival = led.find((each) => !isSameCluster(each.view, view));
  if (rival !== undefined) {
    return wait(`${url} and ${rival.url} belong to different clusters: stop the unwanted one, or correct --join`);
  }
  if (!isSameCluster({ ...former, clusterId: former.clusterId ?? view.clusterId }, view)) {
    return wait(`its data has another history than the cluster at ${url}: to join that one, move the data away`);
  }
  const twin = presencesIn(answers).find((other) => isTwin(own, other, view));
  if (twin !== undefined) return { kind: "refuse", reason: twinRefusal(twin) };
  return sponsor === undefined ? decideWithoutLeader(facts, latest) : { kind: "apply", url };
}

export function byLatestLog(a: View, b: View): number {
  return b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex;
}

function isTwin(own: Presence, other: Presence, { seats }: View): boolean {
  const isLiving = other.phase === "running" && seats.some(({ id }) => id === other.view?.memberId);
  // A cluster from etcd may have one name twice.
  const hasOwnSeat = seats.some((seat) => seat.name === own.name && isAt(seat, own.urls)) && !isAt(other, own.urls);
  return isLiving && other.name === own.name && !hasOwnSeat;
}

/** Whether another process that may be the member with this name has responded in any way. */
export function isNameInUse(own: Presence, answers: Answers): boolean {
  const seats = presencesIn(answers).flatMap(({ view }) => view?.seats.filter(({ name }) => name === own.name) ?? []);
  const responses = seats.flatMap(({ urls }) => urls).flatMap((url) => answers.get(url) ?? []);
  return responses.some((each) =>
    typeof each === "string" ? !each.startsWith(SILENT) : each.name === own.name && each.processId !== own.processId,
  );
}

export function twinRefusal({ name, urls }: Presence): string {
  return (
    `the member ${name} already runs at ${urls.join()}: stop that process, or give this one its own --name, peer URL and an ` +
    "empty --data-dir; nothing was changed"
  );
}

function decideFounding(own: Presence, answers: Answers): StartDecision {
  const objections = [...answers].flatMap(([url, answer]) => {
    const objection = typeof answer === "string" ? answer : objectionOf(own, url, answer, answers);
    return objection === undefined ? [] : `${url} ${objection}`;
  });
  const isUnanimous = objections.length === 0;
  const isFounder = isAt(own, own.founders);
  if (isUnanimous && isFounder && own.phase === "empty") return { kind: "found" };
  const rule = "no member with data answers, and a new cluster needs all founders to be empty";
  if (objections.length > 0) return wait(`${rule}: ${objections.join("; ")}`);
  return wait(isFounder ? rule : "the founders have not founded the cluster yet");
}

function objectionOf(own: Presence, url: string, other: Presence, answers: Answers): string | undefined {
  // A name may still resolve to an address that another process has by now.
  if (!other.urls.includes(url))
    return `has --initial-advertise-peer-urls ${other.urls.join()}, which must have that URL`;
  const isOwn = other.processId === own.processId;
  if (own.urls.includes(url) && !isOwn) return "leads to another process than this one";
  if (other.phase !== "empty" && !isOwn) return "has just started, has remains of data, or knows of a member with data";
  if (!own.founders.includes(url)) return undefined;
  if (!hasUrls({ urls: other.founders }, own.founders)) return `has another --join, ${other.founders.join()}`;
  const isNamesake = (founder: string): boolean => {
    const answer = answers.get(founder);
    return founder < url && typeof answer === "object" && answer.name === other.name;
  };
  const namesake = own.founders.find(isNamesake);
  return namesake && `has the same --name as ${namesake}, ${other.name}`;
}

function decideWithoutLeader({ own, former, founderIds, answers }: StartFacts, { url, view }: Witness): StartDecision {
  const voters = view.seats.filter(({ isLearner }) => !isLearner);
  const seat = voters.find((each) => hasUrls(each, own.urls));
  const isAdded = seat?.name === "" && !founderIds.includes(seat.id) && former.clusterId === undefined;
  if (isAdded && view.seats.length === 2) return { kind: "enter", seats: view.seats };
  const { running, lost, silent } = attendanceOf(view, answers);
  const names = (seats: readonly Seat[]): string => seats.map(labelOf).sort().join(", ") || "none";
  const advice =
    running.length >= majority(voters.length)
      ? "Those with data must reach each other"
      : `${silent.length > 0 ? "Start those that do not answer. " : ""}If most voters have lost their data for good, run ` +
        "`quorate force-new-cluster` with the settings of this member";
  return wait(
    `the cluster at ${url} has no leader. Voters with data: ${names(running)}; without: ${names(lost)}; ` +
      `no answer: ${names(silent)}. ${advice}`,
  );
}

/** Sorts the voters by what has answered for them. One that heals counts as silent, because it may still have its log. */
export function attendanceOf(view: View, answers: Answers): Record<"running" | "lost" | "silent", Seat[]> {
  const presences = presencesIn(answers);
  const attendance: ReturnType<typeof attendanceOf> = { running: [], lost: [], silent: [] };
  for (const seat of view.seats.filter(({ isLearner }) => !isLearner)) {
    const isRunning = presences.some(
      (each) => each.view?.memberId === seat.id && each.phase !== "empty" && isSameCluster(each.view, view),
    );
    const isLost = presences.some((each) => isAt(seat, each.urls) && ["empty", "waiting"].includes(each.phase));
    attendance[isRunning ? "running" : isLost ? "lost" : "silent"].push(seat);
  }
  return attendance;
}
