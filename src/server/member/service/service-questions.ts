/** What a member without progress asks its peers. Members of etcd and of Quorate before 0.6 do not have these routes. */
import { majority } from "../../../../raft/quorum.ts";
import { count, flag, optional, parseAs, shape, text } from "../../../platform/json-shape.ts";
import { askWithin, type Call, type Outcome, type Question, type UntimedQuestion } from "../../peer/question.ts";
import { ForeignPeerError } from "../../peer/transport.ts";
import type { Replicator } from "../../replication/replicator.ts";

/** More than a jumbo frame, and less than TCP sends in its first round trip. */
export const ECHO_BYTES = 12_000;
const ECHO_BODY = Buffer.alloc(ECHO_BYTES, ".");

/** A call with a new TLS connection takes three round trips. */
const CALL_ROUND_TRIPS = 4;
/** In election timeouts. The leader's question must not time out before the test for which it asks. */
const LINK_TEST_TIMEOUT = 0.5;

export interface ServiceAnswer {
  readonly member: string;
  readonly serves: boolean;
}

export interface LinksAnswer {
  readonly member: string;
  /** How long the member itself makes entries wait. */
  readonly delayMs: number;
  /** The time for an echo from a majority without the leader. Absent if there was none. */
  readonly echoMs?: number | undefined;
}

const isServiceAnswer = shape<ServiceAnswer>({ member: text, serves: flag });
const isLinksAnswer = shape<LinksAnswer>({ member: text, delayMs: count, echoMs: optional(count) });

const limits = { maxResponseBytes: ECHO_BYTES };

export const SERVICE: Question<ServiceAnswer> = {
  method: "GET",
  path: "/quorate/service",
  // Clients wait for this answer, and a round trip that was measured across an outage is far too long.
  timeoutMs: (electionMs) => electionMs,
  limits,
  read: ({ body }) => parseAs(isServiceAnswer, body),
  authorOf: ({ member }) => member,
};

export const LINKS: UntimedQuestion<LinksAnswer> = {
  method: "GET",
  path: "/quorate/links",
  limits,
  read: ({ body }) => parseAs(isLinksAnswer, body),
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
export async function askService(
  replicator: Replicator,
  id: bigint,
  timeoutMs = SERVICE.timeoutMs(replicator.electionMs),
): Promise<ServiceAnswer | NoAnswer | "foreign" | "unsupported"> {
  const outcome = await askAndAbort(replicator, id, SERVICE, { timeoutMs });
  if (outcome.kind === "unsupported") return outcome.kind;
  return outcome.kind === "silent" && outcome.error instanceof ForeignPeerError ? "foreign" : answerOrState(outcome);
}

export async function askLinks(replicator: Replicator, id: bigint): Promise<LinksAnswer | NoAnswer | "unsupported"> {
  const outcome = await askAndAbort(replicator, id, LINKS, { timeoutMs: patienceMs(replicator, id, 1) });
  return outcome.kind === "unsupported" ? outcome.kind : answerOrState(outcome);
}

function answerOrState<Answer>(outcome: Outcome<Answer>): Answer | NoAnswer {
  if (outcome.kind === "answered") return outcome.answer;
  const isDown = outcome.kind === "silent" ? outcome.error.isPortClosed : outcome.response.status === 503;
  return isDown ? "down" : "unknown";
}

/** Whether full packets cross the link to this peer. A peer without the route passes if it answers at all. */
export async function echoes(replicator: Replicator, id: bigint, electionTimeouts: number): Promise<boolean> {
  const timeoutMs = patienceMs(replicator, id, electionTimeouts);
  const { kind } = await askAndAbort(replicator, id, ECHO, { body: ECHO_BODY, timeoutMs });
  return kind !== "silent" && kind !== "another member";
}

/** See `LinksAnswer.echoMs`. */
export function majorityEchoMs(replicator: Replicator): Promise<number | undefined> {
  const { env, raft, role, memberId } = replicator;
  const startedAt = env.now();
  let missing = majority(raft.voters.length) - 1;
  return new Promise((resolve, reject) => {
    const tests = raft.voters
      .filter((id) => id !== memberId && id !== role.leader)
      .map(async (id) => {
        if ((await echoes(replicator, id, LINK_TEST_TIMEOUT)) && --missing === 0)
          resolve(Math.ceil(env.now() - startedAt));
      });
    Promise.all(tests).then(() => resolve(undefined), reject);
  });
}

function patienceMs({ config, transport }: Replicator, id: bigint, electionTimeouts: number): number {
  const roundTripMs = Math.min(transport.roundTripMs(id) ?? 0, config.electionMs);
  return Math.max(electionTimeouts * config.electionMs, CALL_ROUND_TRIPS * roundTripMs);
}

/** Aborts the call before the transport times out. After a timeout, the connection would stay, and a long fault would use up all connections. */
async function askAndAbort<Answer>(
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
