/** How the terminal and the console show a step. The page of the console imports this file. */
import type { Instruction } from "../../server/recovery/next-step.ts";
import type { Problem } from "./diagnosis.ts";
import { listed } from "./wording.ts";

/** A line of text, a command on a line of its own, or both. */
export interface Action {
  readonly text?: string;
  readonly command?: string;
}

export const firstStepOf = ({ nextStep: text, step, command, machine }: Problem): Instruction => ({
  text,
  step,
  command,
  machine,
});

/** Returns what follows the text of the instruction. */
export function actionsOf({ step, command, machine }: Instruction): Action[] {
  if (step === undefined) {
    if (command === undefined) return [];
    return [machine === undefined ? { command } : { text: `On ${machine}:`, command }];
  }
  const { stop, run, start } = step;
  const actions: Action[] = command === undefined ? [] : [{ text: "Run:", command }];
  if (stop.length > 0) actions.push({ text: `Stop ${listed(stop)}.` });
  if (run !== undefined) {
    const line = ["quorate", run.command, ...(run.flags ?? [])].join(" ");
    actions.push({
      text: `On the machine of ${run.machine}, with the flags or the --config-file of the member:`,
      command: line,
    });
  }
  if (start.length > 0) actions.push({ text: `Start ${listed(start)}.` });
  return actions.length === 1 ? actions : actions.map((each, at) => ({ ...each, text: `${at + 1}. ${each.text}` }));
}
