/** All flags that a member accepts, by all their names. */
import { type FlagKind, flagsByName } from "./flags.ts";
import { flagsOfGates, renamedFlags } from "./old-flags.ts";
import { otherFlagsByName } from "./other-flags.ts";

export const knownNames: readonly string[] = [
  ...flagsByName.keys(),
  ...otherFlagsByName.keys(),
  ...renamedFlags.keys(),
  ...flagsOfGates.keys(),
];

/** Returns undefined for an unknown flag. */
export function kindOf(name: string): FlagKind | "anything" | undefined {
  if (name === "version" || flagsOfGates.has(name)) return "bool";
  const current = renamedFlags.get(name) ?? name;
  return (flagsByName.get(current) ?? otherFlagsByName.get(current))?.kind;
}
