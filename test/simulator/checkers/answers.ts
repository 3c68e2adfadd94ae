import { type History, type Life, type Operation, type Outcome, type Stamp, seqOf } from "../history.ts";

/** A successful operation. */
export interface Answered extends Operation {
  returned: Stamp;
  outcome: Extract<Outcome, { kind: "ok" }>;
}

/** In the order of the responses. */
export function answered(history: History): readonly Answered[] {
  return history.operations.filter(isAnswered).sort((a, b) => a.returned.seq - b.returned.seq);
}

function isAnswered(operation: Operation): operation is Answered {
  return operation.outcome.kind === "ok" && operation.returned !== undefined;
}

/** The life of the requested member that lasted from before the call until after the response (or `end`), if there is one. */
export function lifeThroughout(
  { lives }: History,
  { member, invoked, returned }: Pick<Operation, "member" | "invoked" | "returned">,
  end = returned,
): Life | undefined {
  const isAlive = ({ started, ended }: Life) =>
    started.seq < invoked.seq && (ended === undefined || ended.seq > seqOf(end));
  return lives.find((life) => life.member === member && isAlive(life));
}

/**
 * The values in the responses of one life that must never decrease. Two responses are ordered if the first one was
 * received before the second one was requested.
 */
export class Rising {
  readonly #told = new Map<Life, { readonly at: number; readonly value: number }[]>();

  /** The highest value in a response before this call. Undefined if there is none. */
  floor(life: Life, invoked: Stamp): number | undefined {
    return this.#told.get(life)?.findLast(({ at }) => at < invoked.seq)?.value;
  }

  /** Must be called in the order of the responses. */
  tell(life: Life, returned: Stamp, value: number): void {
    const told = this.#told.get(life);
    if (told === undefined) this.#told.set(life, [{ at: returned.seq, value }]);
    // Only a value above all earlier ones changes the result.
    else if (value > (told.at(-1)?.value ?? 0)) told.push({ at: returned.seq, value });
  }
}
