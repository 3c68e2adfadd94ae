import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { Outcome } from "../simulator/history.ts";
import { outcomeOfError } from "../simulator/wire.ts";
import { answeredIn, checkRound, operationsOf } from "./check.ts";
import { OBSTACLES } from "./checkers/leases.ts";
import { NOT_SENT } from "./clients/link.ts";
import { FAULTS } from "./faults/table.ts";
import { STEADY } from "./history.ts";
import { DENIED, KEY, put, Story, UNKNOWN } from "./story.ts";

/** All violations in a story that begins with two puts, which are revisions 2 and 3. */
function violationsOf(tell: (story: Story) => void): string[] {
  const story = new Story();
  story.write(put(KEY, "a"));
  story.write(put(KEY, "b"));
  tell(story);
  return checkRound(story.save())
    .filter(({ isSatisfied, summary }) => !isSatisfied && !summary.startsWith("too little"))
    .map(({ name, summary }) => `${name}: ${summary}`);
}

function askInVain(story: Story): void {
  story.lease();
  story.renew(3, STEADY);
  for (let i = 0; i < 8; i++) {
    story.now += 400;
    story.renew(undefined, STEADY);
  }
  story.expire(0);
}

const acknowledged = (revision: number): Outcome => ({
  kind: "ok",
  response: { kind: "put", revision, prevKv: undefined },
});

const refused: Record<string, (story: Story) => void> = {
  "nothing lost or doubled: revision 3 was acknowledged for two writes": (s) => s.call(put(KEY, "c"), acknowledged(3)),
  "nothing lost or doubled: revision 4 was seen by a client, but": (s) => s.call(put(KEY, "c"), acknowledged(4)),
  "nothing lost or doubled: revision 4 has put k=d (version 1) instead of put k=c": (s) => {
    s.call(put("k", "c"), acknowledged(4));
    s.write(put("k", "d"), UNKNOWN);
  },
  "nothing lost or doubled: revision 4 has put register/0=b (version 3): the write of revision 3 was applied twice": (
    s,
  ) => s.apply(put(KEY, "b")),
  "nothing lost or doubled: revision 4 has put k=c (version 1), although that write was refused": (s) =>
    s.write(put("k", "c"), { kind: "refused", reason: "14 etcdserver: no leader" }),
  "nothing lost or doubled: revision 4 has delete register/0, which no client has asked for": (s) =>
    s.apply({ kind: "deleteRange", key: KEY, rangeEnd: "", prevKv: false }),
  "nothing lost or doubled: revision 4 has put k=c (version 1), but a client saw that revision before": (s) =>
    s.call(put("k", "c"), s.apply(put("k", "c"))),
  "linearizable keys and transactions: stale read: m1 used revision 2 after a client had seen 3": (s) =>
    s.read(KEY, { at: 2 }),
  'linearizable keys and transactions: m1: {"kind":"range"': (s) => s.read(KEY, { at: 2, header: 3 }),
  'linearizable keys and transactions: a write got {"kind":"txn"': (s) => {
    const compare = [{ key: KEY, rangeEnd: "", result: "equal", target: { kind: "value", value: "b" } }] as const;
    const response = { kind: "txn", revision: 3, succeeded: false, responses: [] } as const;
    s.call({ kind: "txn", compare, success: [put(KEY, "c")], failure: [] }, { kind: "ok", response });
  },
  "serializable reads: m1:": (s) => s.read(KEY, { at: 3, header: 2, serializable: true }),
  "watches complete and in order: stream 1 of w at m1: watch 0:": (s) => {
    s.watch("w");
    s.tell(
      "w",
      s.model.store.pairs(KEY, "", 3).map((kv) => ({ kind: "put", kv, prevKv: undefined })),
    );
  },
  "watches complete and in order: c: stays behind": (s) =>
    s.entries.push({ ...s.timed(), kind: "stuck", work: "watch", text: "stays behind" }),
  "leases never early: lease 7 has ended at least 997 ms early": (s) => {
    s.lease();
    s.now += 2_000;
    s.renew(3);
    s.expire(2_000);
  },
  "leases never early: m1 knows lease 7 after its end": (s) => {
    s.lease();
    s.expire(3_000);
    s.renew(3);
  },
  "leases gone in time: lease 7 of 3000 ms has outlasted": (s) => {
    s.lease();
    s.now += 12_000;
    s.read(KEY);
  },
  "leases kept while renewed: lease 7 has ended while": (s) => {
    s.fault("hanging-disk", 4_000);
    askInVain(s);
  },
  "locks with fencing tokens: c and c both hold lock a": (s) => {
    s.hold(5, 100);
    s.hold(6, 100);
  },
  "locks with fencing tokens: lock a has token 5 after 6": (s) => {
    s.hold(6, 0);
    s.hold(5, 0);
  },
  "locks with fencing tokens: fenced/a was written with token 9 after token 10": (s) => {
    s.write(put("fenced/a", "10 x"));
    s.write(put("fenced/a", "9 y"));
  },
  "permissions: m1 has allowed guest to use secret/a": (s) => s.read("secret/a", { user: "guest" }),
  "permissions: m1 has allowed nobody to use guest/a": (s) => s.read("guest/a", { user: "nobody" }),
  "permissions: m1 has allowed guest to use gate/1": (s) => {
    s.permit("grantPermission");
    s.permit("revokePermission");
    s.read("gate/1", { user: "guest" });
  },
  "permissions: m1 has denied guest to use gate/1": (s) => {
    s.permit("grantPermission");
    s.call(put("gate/1", "c"), DENIED, { user: "guest" });
  },
  "one leader and one vote in each term: m1 and m2 were both leaders of term 4": (s) => {
    for (const member of ["m1", "m2"]) s.events.push({ kind: "leader", member, term: 4, at: s.now });
  },
  "equal hashes: m1 has 1 at revision 9, m2 has 2": (s) => {
    s.end("m1", 1);
    s.end("m2", 2);
  },
  "all members back without help: m2 is not back": (s) => s.end("m2", 0, false),
  "all members back without help: m2 has crashed": (s) =>
    s.events.push({ kind: "problem", text: "m2 has crashed", at: 0 }),
};

const accepted: Record<string, (story: Story) => void> = {
  "writes without a response that took effect late, or never": (s) => {
    const remove = { kind: "deleteRange", key: KEY, rangeEnd: "", prevKv: false } as const;
    for (const request of [put(KEY, "late"), put(KEY, "never"), remove]) s.call(request, UNKNOWN);
    s.write(put(KEY, "c"));
    s.apply(remove);
    s.apply(put(KEY, "late"));
    s.read(KEY);
  },
  "an outdated serializable read": (s) => s.read(KEY, { at: 2, serializable: true }),
  "a lease that is revoked early": (s) => {
    s.lease();
    s.write({ kind: "leaseRevoke", id: 7n }, UNKNOWN);
  },
  "a lease that outlasts a fault": (s) => {
    s.lease();
    s.fault("kill-all", 10_000);
    s.now += 12_000;
    s.read(KEY);
    s.expire(0);
  },
  "a lease that outlasts a long election": (s) => {
    s.lease();
    s.now += 12_000;
    s.events.push({ kind: "leader", member: "m2", term: 9, at: s.now });
    s.read(KEY);
    s.expire(3_000);
  },
  "a lease that ends while its client is partitioned": (s) => {
    s.fault("partition-clients", 4_000);
    askInVain(s);
  },
  "both answers after a revoke of a permission without a response": (s) => {
    s.permit("grantPermission");
    s.permit("revokePermission", UNKNOWN);
    s.read("gate/1", { user: "guest" });
    s.call(put("gate/1", "c"), DENIED, { user: "guest" });
  },
};

describe("the checkers of a chaos round", () => {
  test.for(Object.entries(refused))("refuse: %s", ([violation, tell]) => {
    expect(violationsOf(tell)).toEqual([expect.stringContaining(violation)]);
  });

  test.for(Object.entries(accepted))("accept %s", ([, tell]) => {
    expect(violationsOf(tell)).toEqual([]);
  });

  test("all fail if there is almost nothing to check", () => {
    const story = new Story();
    story.write(put(KEY, "a"));
    const verdicts = checkRound(story.save());
    expect(verdicts).toHaveLength(12);
    for (const verdict of verdicts) {
      expect(verdict).toMatchObject({ isSatisfied: false, summary: expect.stringContaining("too little to check") });
    }
  });

  test("refuse a vote that a member has forgotten", () => {
    const directory = new Story().save();
    const votes = ["0", "a1", "0"].map((vote) => ({ term: 2, vote }));
    writeFileSync(join(directory, "votes.jsonl"), JSON.stringify({ member: "m1", votes }));
    const summaries = checkRound(directory).map(({ summary }) => summary);
    expect(summaries).toContain("the log of m1 has the vote 0 after the vote a1 in term 2");
  });

  test("excuse a lost lease only by faults that exist", () => {
    expect(Object.keys(FAULTS)).toEqual(expect.arrayContaining(OBSTACLES));
  });

  test("show the operations behind a violation", () => {
    const story = new Story();
    story.write(put(KEY, "a"));
    story.read(KEY, { at: 1 });
    const directory = story.save();
    const { evidence = [] } = checkRound(directory).find(({ name }) => name.startsWith("linearizable")) ?? {};
    const read = "get register/0: 0 keys, revision 1";
    expect(evidence.map(({ text }) => text)).toEqual(["stream 1: put register/0=a at 2", read]);
    expect(operationsOf(directory).map(({ text }) => text)).toEqual(["put register/0=a: revision 2", read]);
  });
});

test("only the requests that a member has answered count as checked", () => {
  const story = new Story();
  story.write(put(KEY, "a"));
  story.call(put(KEY, "b"), DENIED);
  story.call(put(KEY, "c"), UNKNOWN);
  story.call(put(KEY, "d"), outcomeOfError(NOT_SENT.code, NOT_SENT.message));
  expect(answeredIn(story.entries)).toBe(2);
});
