import { expect, test } from "vitest";
import { decideRecord } from "../../../../src/server/lifecycle/joining/member-records.ts";
import type { MemberRecord } from "../../../../src/server/lifecycle/joining/messages.ts";
import { mistakeIn, nextRoleChange } from "../../../../src/server/lifecycle/sites/next-role-change.ts";

const role = (isReplica: boolean) => ({ role: isReplica ? "replica" : "voter" }) as const;

/** The voters are m1, m2 and m3. */
function withReplicas(count: number): MemberRecord[] {
  const names = Array.from({ length: 3 + count }, (_, place) => `m${place + 1}`);
  return names.map((name, place) => ({ id: name, name, urls: [`http://${name}:2380`], ...role(place >= 3) }));
}

test("the 17th replica is refused, but a replacement and a voter are not", () => {
  const decide = (replicas: number, name: string, asReplica = true) =>
    decideRecord(withReplicas(replicas), { name, urls: ["http://new:2380"] }, { asReplica, mayReplace: true }, 1);
  expect(decide(15, "new").kind).toBe("add");
  expect(decide(16, "new")).toEqual({ kind: "refuse", reason: "a cluster has at most 16 replicas: remove one" });
  expect(decide(16, "m4").kind).toBe("replace");
  expect(decide(16, "new", false).kind).toBe("add");
});

test("a move that would end with 17 replicas is refused before its first step", () => {
  expect(mistakeIn(["m4", "m5"], withReplicas(16))).toBe("a cluster has at most 16 replicas: remove some members");
});

test.for<[number, string[]]>([
  [16, ["m4", "m5", "m6"]],
  [16, ["m4", "m5", "m6", "m7", "m8"]],
  [14, ["m4"]],
])("with %i replicas, each step of a move to %j stays within the limit", ([replicas, names]) => {
  const view = { records: withReplicas(replicas), memberId: "m1" };
  for (let step = 0; step < 10; step++) {
    expect(mistakeIn(names, view.records)).toBeUndefined();
    const change = nextRoleChange(view, names, () => true);
    if (change.kind === "none" || change.kind === "wait") break;
    if (change.kind === "handOver") view.memberId = change.record.id;
    else Object.assign(change.record, role(change.kind === "demote"));
    expect(view.records.filter(({ role }) => role === "replica").length).toBeLessThanOrEqual(16);
  }
  expect(view.records.filter(({ role }) => role === "voter").map(({ name }) => name)).toEqual(names);
});
