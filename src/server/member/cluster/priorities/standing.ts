/** What voters tell each other about their priorities. The request and the response have the same form. */
import type { Question } from "../../../peer/question.ts";

const MAX_STANDING_BYTES = 4_096;
export const DEFAULT_PRIORITY = 1;

/** Ids are hexadecimal. */
export interface Standing {
  readonly member: string;
  readonly priority: number;
  /** For how long the member has been able to lead. Absent if it is not able now. */
  readonly ableMs?: number | undefined;
  /** The voters to which the member has no connection. */
  readonly unreached: readonly string[];
  /** The term in which the receiver leads because an operator has asked the sender for that. */
  readonly chosenTerm?: number | undefined;
}

/** Members of etcd do not have this route. */
export const STANDING: Question<Standing> = {
  method: "POST",
  path: "/quorate/priority",
  timeoutMs: (electionMs) => 2 * electionMs,
  limits: { maxResponseBytes: MAX_STANDING_BYTES },
  read: ({ body }) => parseStanding(body),
  authorOf: ({ member }) => member,
};

/** Only the leader's own observations speak against a member that does not have the route. */
export function assumedStanding(member: string): Standing {
  return { member, priority: DEFAULT_PRIORITY, ableMs: Number.POSITIVE_INFINITY, unreached: [] };
}

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0;

/** Returns undefined for invalid input. */
export function parseStanding(body: Buffer): Standing | undefined {
  if (body.length > MAX_STANDING_BYTES) return undefined;
  try {
    const { member, priority, ableMs, unreached, chosenTerm } = JSON.parse(body.toString()) ?? {};
    const hasIds = Array.isArray(unreached) && [member, ...unreached].every((id) => typeof id === "string");
    const hasCounts = isCount(priority) && [ableMs, chosenTerm].every((each) => each === undefined || isCount(each));
    return hasIds && hasCounts ? { member, priority, ableMs, unreached, chosenTerm } : undefined;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}
