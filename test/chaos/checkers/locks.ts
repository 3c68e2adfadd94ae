import { type Hold, KEYS } from "../history.ts";
import type { Replay } from "./replay.ts";
import { Findings, type Verdict } from "./verdict.ts";

/**
 * No two clients can rely on a lock at the same time, and each holder has a higher token than the one before it. No write
 * with a token succeeds after one with a higher token.
 */
export function checkLocks({ entries, truth, writers }: Replay): Verdict {
  const findings = new Findings("locks with fencing tokens", { holders: 3, "fenced writes": 3 });
  const holders = new Map<string, Hold>();
  for (const hold of entries.filter((entry) => entry.kind === "hold")) {
    findings.count("holders");
    const { lock, token, client } = hold;
    const before = holders.get(lock);
    holders.set(lock, hold);
    if (before === undefined) continue;
    if (hold.from < before.until)
      findings.report(`${before.client} and ${client} both hold lock ${lock}`, before, hold);
    else if (token <= before.token)
      findings.report(`lock ${lock} has token ${token} after ${before.token}`, before, hold);
  }
  for (const { kv, before } of truth.changes.flatMap((changes) => changes ?? [])) {
    if (!kv.key.startsWith(KEYS.fenced)) continue;
    findings.count("fenced writes");
    const [token, earlier] = [Number.parseInt(kv.value, 10), Number.parseInt(before?.value ?? "0", 10)];
    if (token >= earlier) continue;
    const message = `${kv.key} was written with token ${token} after token ${earlier}`;
    findings.report(message, writers[before?.modRevision ?? 0], writers[kv.modRevision]);
  }
  return findings.verdict();
}
