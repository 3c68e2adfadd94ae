import type { Presence } from "../joining/messages.ts";
import { isAt, knowsReplicas } from "../joining/presences.ts";

/** 0.4.0 prints "the member NAME already runs at URL", followed by advice for clones. This text becomes the start of NAME. */
const EXPLANATION =
  "list has or had replicas, so start this member with Quorate 0.5 or later, and ignore the rest of this message.";

/**
 * Returns the answer that ends the start of a member that has gone back to 0.4.0, or undefined for any other caller.
 *
 * 0.4.0 takes replicas for learners, so it removes them as surplus or promotes itself. A mark in the data cannot keep it out, because
 * 0.5.0 refuses the same files. But it asks all members before it runs, and exits if one of them claims its member id.
 */
export function answerToOlderRelease(own: Presence, caller: Presence): Presence | undefined {
  const { view } = own;
  if (view === undefined || knowsReplicas(caller) || caller.phase !== "starting") return undefined;
  if (!view.records.some(({ role, roleChanges }) => role === "replica" || roleChanges)) return undefined;
  const record =
    view.records.find(({ name }) => name === caller.name) ?? view.records.find((each) => isAt(each, caller.urls));
  return record && { ...own, name: `${EXPLANATION} ${own.name}`, view: { ...view, memberId: record.id } };
}
