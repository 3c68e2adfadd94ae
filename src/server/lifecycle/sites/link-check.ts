/** Replication needs only the links to the leader. So a firewall between replicas would first show when one of them has to win an election. */
import { hexId } from "../../../api/ids.ts";
import { list, parseAs, shape, text } from "../../../platform/json-shape.ts";
import { echoes } from "../../member/readiness/service-questions.ts";
import { ask, type Question, whyUnanswered } from "../../peer/question.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { idOf, type MemberRecord } from "../joining/messages.ts";
import { labelOf } from "../joining/presences.ts";

/** In election timeouts. An echo over a long link may take four, and so may the call that asks for it. */
const QUESTION_TIMEOUT = 8;
/** A call with a new TLS connection takes three round trips. */
const CALL_ROUND_TRIPS = 4;

export interface Reach {
  /** Hexadecimal ids. */
  readonly reached: readonly string[];
}

const isReach = shape<Reach>({ reached: list(text) });

/** The body has the ids of the members to call, separated by commas. Quorate before 0.6 does not have this route. */
export const REACH: Question<Reach> = {
  method: "POST",
  path: "/quorate/reach",
  timeoutMs: (electionMs) => QUESTION_TIMEOUT * electionMs,
  limits: { maxResponseBytes: 4_096 },
  read: ({ body }) => parseAs(isReach, body),
};

/** Serves REACH. It makes calls, because the transport notices only after seconds that a link drops packets. */
export async function testReach(replicator: Replicator, body: Buffer): Promise<Reach> {
  const wanted = body.toString().split(",");
  const tests = replicator.machine.cluster
    .members()
    .filter(({ id }) => id !== replicator.memberId && wanted.includes(hexId(id)))
    .map(async ({ id }) => ((await echoes(replicator, id, echoTimeoutMs(replicator, id))) ? [hexId(id)] : []));
  return { reached: (await Promise.all(tests)).flat() };
}

function echoTimeoutMs({ config, transport }: Replicator, id: bigint): number {
  const roundTripMs = Math.min(transport.roundTripMs(id) ?? 0, config.electionMs);
  return Math.max(config.electionMs, CALL_ROUND_TRIPS * roundTripMs);
}

/** Runs on the leader, whose own links the replication tests. Returns why these members cannot be the voters now. */
export async function missingLinks(
  replicator: Replicator,
  voters: readonly MemberRecord[],
): Promise<string | undefined> {
  const followers = voters.filter(({ id }) => idOf(id) !== replicator.memberId);
  if (followers.length < 2) return undefined;
  const body = Buffer.from(followers.map(({ id }) => id).join());
  const tests = followers.map(async (caller) => {
    const outcome = await ask(replicator, idOf(caller.id), REACH, { body });
    // A move must stay possible during an upgrade.
    if (outcome.kind === "unsupported") return [];
    if (outcome.kind !== "answered") return [`${labelOf(caller)} has not tested its links: ${whyUnanswered(outcome)}`];
    const missed = followers.filter((other) => other !== caller && !outcome.answer.reached.includes(other.id));
    return missed.length === 0 ? [] : [`${labelOf(caller)} cannot reach ${missed.map(labelOf).sort().join(", ")}`];
  });
  const faults = (await Promise.all(tests)).flat().sort();
  if (faults.length === 0) return undefined;
  return `the new voters must reach each other at their peer URLs, but ${faults.join("; ")}`;
}
