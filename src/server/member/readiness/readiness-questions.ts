/** What a member without progress asks its peers. Members of etcd do not have these routes. */
import * as v from "valibot";
import { objectOf, parseAs } from "../../../platform/schemas.ts";
import { askWithin, type Call, type Outcome, type Question, type UntimedQuestion } from "../../peer/question.ts";
import { ForeignPeerError } from "../../peer/transport.ts";
import type { Replicator } from "../../replication/replicator.ts";

/** More than a jumbo frame, and less than TCP sends in its first round trip. */
const ECHO_BYTES = 12_000;
const ECHO_BODY = Buffer.alloc(ECHO_BYTES, ".");

export interface ServesAnswer {
  readonly member: string;
  readonly serves: boolean;
}

const servesAnswerSchema = objectOf<ServesAnswer>({ member: v.string(), serves: v.boolean() });

const limits = { maxResponseBytes: ECHO_BYTES };

export const SERVES: Question<ServesAnswer> = {
  method: "GET",
  path: "/quorate/service",
  // Clients wait for this answer, and a round trip that was measured across an outage is far too long.
  timeoutMs: (electionMs) => electionMs,
  limits,
  read: ({ body }) => parseAs(servesAnswerSchema, body),
  authorOf: ({ member }) => member,
};

/** The answer is the body of the request. */
export const ECHO: UntimedQuestion<Buffer> = {
  method: "POST",
  path: "/quorate/echo",
  limits,
  read: ({ body }) => body,
};

/** A peer is "down" if its port is closed, or if it says that it is starting. */
export type NoAnswer = "down" | "unknown";

/** A "foreign" peer belongs to another cluster or timeline. */
export async function askWhetherServes(
  replicator: Replicator,
  id: bigint,
  timeoutMs = SERVES.timeoutMs(replicator.electionMs),
): Promise<ServesAnswer | NoAnswer | "foreign" | "unsupported"> {
  const outcome = await askAndAbort(replicator, id, SERVES, { timeoutMs });
  if (outcome.kind === "unsupported") return outcome.kind;
  if (outcome.kind === "answered") return outcome.answer;
  if (outcome.kind === "silent" && outcome.error instanceof ForeignPeerError) return "foreign";
  const isDown = outcome.kind === "silent" ? outcome.error.isPortClosed : outcome.response.status === 503;
  return isDown ? "down" : "unknown";
}

/** Whether full packets cross the link to this peer. A peer without the route passes if it answers at all. */
export async function echoes(replicator: Replicator, id: bigint, timeoutMs: number): Promise<boolean> {
  const { kind } = await askAndAbort(replicator, id, ECHO, { body: ECHO_BODY, timeoutMs });
  return kind !== "silent" && kind !== "another member";
}

/** Aborts the call before the transport times out. After a timeout, the connection would stay, and a long fault would use up all connections. */
export async function askAndAbort<Answer>(
  { scope, config, transport }: Replicator,
  id: bigint,
  question: UntimedQuestion<Answer>,
  call: Call & { readonly timeoutMs: number },
): Promise<Outcome<Answer>> {
  const attempt = scope.child();
  attempt.after(call.timeoutMs, () => attempt.end());
  const timeoutMs = call.timeoutMs + config.heartbeatMs;
  try {
    return await askWithin({ transport, scope: attempt }, id, question, { ...call, timeoutMs });
  } finally {
    attempt.end();
  }
}
