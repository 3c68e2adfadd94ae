/** What a member without progress asks its peers. Members of etcd and of Quorate before 0.6 do not have these routes. */
import { majority } from "../../../raft/quorum.ts";
import { hexId } from "../../api/ids.ts";
import { PeerCallError, type PeerRequest, type PeerResponse } from "../../peer/transport.ts";
import { count, flag, optional, parseAs, shape, text } from "../../platform/json-shape.ts";
import type { Replica } from "../../replica/replica.ts";

export const SERVICE_PATH = "/quorate/service";
export const LINKS_PATH = "/quorate/links";
/** Answers with the body of the request. */
export const ECHO_PATH = "/quorate/echo";

/** More than a jumbo frame, and less than TCP sends in its first round trip. */
export const ECHO_BYTES = 12_000;
const ECHO = Buffer.alloc(ECHO_BYTES, ".");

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

/** A peer is "down" if its port is closed, or if it says that it is starting. */
export type NoAnswer = "down" | "unknown";

export async function askService(replica: Replica, id: bigint): Promise<ServiceAnswer | NoAnswer> {
  const answer = await ask(replica, id, SERVICE_PATH, isServiceAnswer);
  return answer === "no route" ? "unknown" : answer;
}

export const askLinks = (replica: Replica, id: bigint) => ask(replica, id, LINKS_PATH, isLinksAnswer);

async function ask<Answer extends { readonly member: string }>(
  replica: Replica,
  id: bigint,
  path: string,
  isValid: (value: unknown) => value is Answer,
): Promise<Answer | NoAnswer | "no route"> {
  const response = await call(replica, id, { method: "GET", path }, 1);
  if (typeof response === "string") return response;
  if (response.status === 503) return "down";
  if (response.status === 404) return "no route";
  const answer = parseAs(isValid, response.body);
  return answer?.member === hexId(id) ? answer : "unknown";
}

/** Whether full packets cross the link to this peer. A peer without the route passes if it answers at all. */
export async function echoes(replica: Replica, id: bigint, electionTimeouts: number): Promise<boolean> {
  return (
    typeof (await call(replica, id, { method: "POST", path: ECHO_PATH, body: ECHO }, electionTimeouts)) !== "string"
  );
}

/** See `LinksAnswer.echoMs`. */
export function majorityEchoMs(replica: Replica): Promise<number | undefined> {
  const { env, raft, role, memberId } = replica;
  const startedAt = env.now();
  let missing = majority(raft.voters.length) - 1;
  return new Promise((resolve, reject) => {
    const tests = raft.voters
      .filter((id) => id !== memberId && id !== role.leader)
      .map(async (id) => {
        if ((await echoes(replica, id, LINK_TEST_TIMEOUT)) && --missing === 0)
          resolve(Math.ceil(env.now() - startedAt));
      });
    Promise.all(tests).then(() => resolve(undefined), reject);
  });
}

/** Aborts the call before its timeout. After a timeout, the connection would stay, and a long fault would use up all connections. */
async function call(
  { env, config, transport }: Replica,
  id: bigint,
  request: Pick<PeerRequest, "method" | "path" | "body">,
  electionTimeouts: number,
): Promise<PeerResponse | NoAnswer> {
  // Clients wait for the answer about the service, and a round trip that was measured across an outage is far too long.
  const roundTripMs = request.path === SERVICE_PATH ? 0 : Math.min(transport.roundTripMs(id) ?? 0, config.electionMs);
  const patienceMs = Math.max(electionTimeouts * config.electionMs, CALL_ROUND_TRIPS * roundTripMs);
  const late = new AbortController();
  const timer = env.setTimer(() => late.abort(), patienceMs);
  try {
    const limits = { signal: late.signal, timeoutMs: patienceMs + config.heartbeatMs, maxResponseBytes: ECHO_BYTES };
    return await transport.request(id, { ...request, ...limits });
  } catch (error) {
    if (!(error instanceof PeerCallError)) throw error;
    return error.isPortClosed ? "down" : "unknown";
  } finally {
    timer.cancel();
  }
}
