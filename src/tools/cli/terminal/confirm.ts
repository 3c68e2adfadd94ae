import { abortable } from "../../../platform/abortable.ts";
import { CommandFailure, Exit } from "../failure.ts";
import type { Input } from "./input.ts";

/** Asks before a command writes. Rejects unless the answer is yes. */
export async function confirm(question: string, input: Input, say: (text: string) => void, signal: AbortSignal) {
  say(`${question} [y/N] `);
  const answer = await abortable(input.line(), signal).finally(() => process.stdin.destroy());
  if (/^y(es)?$/i.test(answer?.trim() ?? "")) return;
  throw new CommandFailure(
    Exit.failed,
    "nothing was written",
    answer === undefined ? "--yes skips the question." : undefined,
  );
}
