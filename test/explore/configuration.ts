/** The bounds of one search. Commands are those of the scripts (test/raft/interpreter.ts), and `*` in one stands for each member. */
export interface Configuration {
  readonly name: string;
  /** Commands that lead to the first state, separated by ";". Disks and state machines lag only where these say `slow`. */
  readonly setup: string;
  /**
   * What may happen at any time, and how often at most. "a | b" is a or b, and "a; b" is both in one step. `#` counts the occurrences,
   * to give each proposal and each read its own name.
   */
  readonly events: Readonly<Record<string, number>>;
  /** The most messages in flight, not counting those that are lost. */
  readonly inFlight: number;
  /** How many deliveries may leave a copy of the message in flight. */
  readonly repeats?: number;
  /** Whether CI runs it. */
  readonly isQuick?: boolean;
}

function forMembers(command: string, members: number): string[] {
  if (!command.includes("*")) return [command];
  return Array.from({ length: members }, (_, at) => command.replaceAll("*", `n${at + 1}`));
}

export function commandsOf(event: string, occurrence: number, members: number): string[] {
  return event.split(" | ").flatMap((each) => forMembers(each.replaceAll("#", String(occurrence)), members));
}

export function membersOf({ setup }: Configuration): number {
  const initialMembers = [...setup.matchAll(/(?:cluster |learners=)(\d)/g)].reduce((sum, [, n]) => sum + Number(n), 0);
  return initialMembers + (setup.match(/\badd n/g)?.length ?? 0);
}

export function setupOf(configuration: Configuration): string[] {
  return configuration.setup.split(";").flatMap((line) => forMembers(line.trim(), membersOf(configuration)));
}
