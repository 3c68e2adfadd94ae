/** Finds the wrong answers in the history of a run. */
import { WatchResponse } from "../../../proto/generated/etcdserverpb.ts";
import { isSamePair } from "../../simulator/checkers/model-store.ts";
import type { KeyValue } from "../../simulator/history.ts";
import { watchResponseOf } from "../../simulator/wire.ts";
import { checkLinearizable, checkWrites } from "../checkers/keys.ts";
import { replay } from "../checkers/replay.ts";
import { type Entry, JOURNAL } from "../history.ts";
import type { User } from "./user.ts";

export type Observer = Pick<User, "name" | "key" | "calls" | "changes">;

/** The history as the checkers need it. `journal` has the puts of all revisions, and was read after the last call. */
export function entriesOf(users: readonly Observer[], journal: readonly KeyValue[]): Entry[] {
  const calls = users.flatMap((user) => user.calls);
  const at = Math.max(...calls.map(({ until }) => until)) + 1;
  const events = journal.map((kv) => ({ kind: "put", kv, prevKv: undefined }) as const);
  const message = { kind: "response", response: { ...watchResponseOf(WatchResponse.create({})), events } } as const;
  return [...calls, { kind: "watch", client: JOURNAL, member: "", stream: 0, from: at, until: at, message }];
}

/** Returns the wrong answers. */
export function violationsOf(users: readonly Observer[], journal: readonly KeyValue[]): string[] {
  const replayed = replay(entriesOf(users, journal));
  const violations = [checkWrites(replayed), checkLinearizable(replayed)]
    .filter(({ isSatisfied }) => !isSatisfied)
    .map(({ name, summary }) => `${name}: ${summary}`);
  for (const { name, key, changes } of users) {
    const right = journal.filter((kv) => kv.key === key);
    const wrong = changes.find(({ kv }, index) => right[index] === undefined || !isSamePair(right[index], kv));
    if (wrong) violations.push(`the watch of ${name} has a gap or a wrong event at revision ${wrong.kv.modRevision}`);
  }
  return violations;
}
