/** The one way in which a member asks a peer. CONTRIBUTING.md shows how to add a question. */
import { DecodeError } from "../../../proto/codec.ts";
import type { NodeId } from "../../../raft/types.ts";
import { StoredJsonError } from "../../../storage/stored-json.ts";
import { hexId } from "../../api/ids.ts";
import { PeerCallError, type PeerRequest, type PeerResponse, type PeerTransport } from "./transport.ts";

/** Has the id of the member that answers. Members of etcd do not send it. */
export const MEMBER_HEADER = "x-quorate-member";

/** The caller and the route (src/server/member/peer-routes.ts) share this declaration. */
export interface Question<Answer> extends UntimedQuestion<Answer> {
  timeoutMs(electionMs: number): number;
}

/** A question whose callers all have their own deadline, such as that of a client. */
export interface UntimedQuestion<Answer> {
  readonly method: "GET" | "POST";
  /** A path that ends with a slash is followed by `Call.argument`. */
  readonly path: string;
  readonly limits?: Pick<PeerRequest, "maxResponseBytes" | "isFrequent">;
  /** Reads a response with status 200. If that is invalid, it returns undefined or throws the error of its decoder. */
  read(response: PeerResponse): Answer | undefined;
  /** Reads a response with another status, for a question to which some errors are answers. */
  readError?(response: PeerResponse): Answer | undefined;
  /** The hexadecimal id in the answer. It also identifies a member that does not send MEMBER_HEADER. */
  authorOf?(answer: Answer): string | undefined;
}

export interface Asker {
  readonly transport: Pick<PeerTransport, "request">;
  /** When the scope ends, its open questions end as `silent`. */
  readonly scope: { readonly signal: AbortSignal };
}

export interface Call extends Pick<PeerRequest, "headers" | "body"> {
  /** Only for a caller that has its own deadline. */
  readonly timeoutMs?: number | undefined;
  readonly argument?: string;
}

/**
 * - `unsupported`: the peer does not have the route. It runs etcd or the previous release, or lacks a flag.
 * - `silent`: there is no response from this cluster and timeline.
 * - `invalid`: the response is an error, such as 503 from a peer that starts, or fails the check of the question.
 * - `another member`: the address of the peer leads to another member, for example through an outdated DNS record.
 */
export type Outcome<Answer> = { readonly kind: "answered"; readonly answer: Answer } | Unanswered;

export type Unanswered =
  | { readonly kind: "silent"; readonly error: PeerCallError }
  | { readonly kind: "unsupported" | "invalid" | "another member"; readonly response: PeerResponse };

/** Rejects only because of a bug. */
export function ask<Answer>(
  asker: Asker & { readonly electionMs: number },
  peer: NodeId,
  question: Question<Answer>,
  call: Call = {},
): Promise<Outcome<Answer>> {
  const timeoutMs = call.timeoutMs ?? question.timeoutMs(asker.electionMs);
  return askWithin(asker, peer, question, { ...call, timeoutMs });
}

/** Like `ask`, for a question that declares no timeout. */
export function askWithin<Answer>(
  { transport, scope: { signal } }: Asker,
  peer: NodeId,
  question: UntimedQuestion<Answer>,
  { argument = "", ...call }: Call & { readonly timeoutMs: number },
): Promise<Outcome<Answer>> {
  const { method, path, limits } = question;
  const request = { method, path: path + argument, signal, ...limits, ...call };
  return outcomeOf(question, transport.request(peer, request), peer);
}

/** A member that starts or heals knows only URLs. It gives no `peer`, and accepts the answer of any member. */
export async function outcomeOf<Answer>(
  question: UntimedQuestion<Answer>,
  pending: Promise<PeerResponse>,
  peer?: NodeId,
): Promise<Outcome<Answer>> {
  let response: PeerResponse;
  try {
    response = await pending;
  } catch (error) {
    if (error instanceof PeerCallError) return { kind: "silent", error };
    throw error;
  }
  if (isOther(response.headers[MEMBER_HEADER], peer)) return { kind: "another member", response };
  const answer = read(question, response);
  if (answer === undefined) return { kind: response.status === 404 ? "unsupported" : "invalid", response };
  if (isOther(question.authorOf?.(answer), peer)) return { kind: "another member", response };
  return { kind: "answered", answer };
}

function isOther(author: unknown, peer: NodeId | undefined): boolean {
  return author !== undefined && peer !== undefined && author !== hexId(peer);
}

function read<Answer>(question: UntimedQuestion<Answer>, response: PeerResponse): Answer | undefined {
  try {
    return response.status === 200 ? question.read(response) : question.readError?.(response);
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof DecodeError || error instanceof StoredJsonError)
      return undefined;
    throw error;
  }
}

/** For a caller that treats all other outcomes alike. */
export function answerIn<Answer>(outcome: Outcome<Answer>): Answer | undefined {
  return outcome.kind === "answered" ? outcome.answer : undefined;
}

/** For the log. */
export function whyUnanswered(outcome: Unanswered): string {
  switch (outcome.kind) {
    case "silent":
      return outcome.error.message;
    case "unsupported":
      return "the member does not have this route";
    case "invalid":
      return `invalid answer with the status ${outcome.response.status}`;
    case "another member":
      return "the answer is not from this member";
  }
}
