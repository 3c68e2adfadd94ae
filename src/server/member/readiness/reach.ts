/** The question which of its peers a member can reach. */
import * as v from "valibot";
import { hexId } from "../../../api/ids.ts";
import { listOf, objectOf, parseAs } from "../../../platform/schemas.ts";
import type { Question } from "../../peer/question.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { echoes } from "./readiness-questions.ts";

/** In election timeouts. An echo over a long link may take four, and so may the call that asks for it. */
const QUESTION_TIMEOUT = 8;
/** A call with a new TLS connection takes three round trips. */
const CALL_ROUND_TRIPS = 4;

export interface Reach {
  /** Hexadecimal ids. */
  readonly reached: readonly string[];
}

const reachSchema = objectOf<Reach>({ reached: listOf(v.string()) });

/** The body has the ids of the members to call, separated by commas. */
export const REACH: Question<Reach> = {
  method: "POST",
  path: "/quorate/reach",
  timeoutMs: (electionMs) => QUESTION_TIMEOUT * electionMs,
  limits: { maxResponseBytes: 4_096 },
  read: ({ body }) => parseAs(reachSchema, body),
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
