import { beforeEach, describe, expect, test } from "vitest";
import type { Command, Response } from "../history.ts";
import { put } from "../plain-requests.ts";
import { FakeCluster, STARTED } from "./fake-cluster.ts";
import { checkHeaders } from "./headers.ts";
import { checkLeaseLists } from "./lease-lists.ts";
import { checkStatus } from "./status.ts";

let cluster: FakeCluster;

/** One life of members 1 and 2. The ids are the same numbers. */
beforeEach(() => {
  cluster = new FakeCluster();
  for (const member of [1, 2]) cluster.probe({ member, life: 1, ...STARTED });
  const list = [1n, 2n].map((id) => ({ id, name: `m${id}`, peerURLs: [], clientURLs: [], role: "voter" as const }));
  cluster.probe({ member: 1, life: 1, kind: "members", index: 0.5, term: 1, voters: [1, 2], learners: [], list });
});

function restart(): void {
  cluster.probe({ member: 1, life: 1, kind: "ended" });
  cluster.probe({ member: 1, life: 2, ...STARTED });
}

const HEADER = { cluster: 9n, member: 1n, term: 2 };
const leases = (revision: number, ...ids: bigint[]) => ({ kind: "leaseLeases", revision, ids }) as const;

/** A response of a member, with these values in its header. */
function answer(
  response: Response & { kind: "status" | "leaseLeases" },
  header: Partial<typeof HEADER> = {},
  at = 1,
): void {
  cluster.answered({ kind: response.kind }, response, at, { ...HEADER, ...header });
}

/** Matches a text that contains the message. Without a message, it matches only an empty text. */
const saying = (message: string): unknown => (message === "" ? "" : expect.stringContaining(message));

describe("headers", () => {
  const list = leases(1);

  /** Revision 2 is reached in term 2. Term 1 was applied, too. */
  beforeEach(() => {
    cluster.execute(put("a", "1"));
    const entry = { index: 2, term: 1, hash: 0 };
    cluster.probe({ member: 1, life: 1, kind: "applied", entry, command: undefined, revision: 2 });
  });

  const header =
    (fields: Partial<typeof HEADER>, at = 1) =>
    () =>
      answer(list, fields, at);
  const revision = (value: number) => () => answer(leases(value));

  test.each<[string, string, ...(() => void)[]]>([
    ["each member has its own id", "", header({}), header({ member: 2n }, 2), header({})],
    ["two ids of one member", "answered as 2", header({}), header({ member: 2n })],
    ["one id of two members", "answered as 1", header({}), header({}, 2)],
    ["no id", "answered as 0, being 0", header({ member: 0n })],
    ["another cluster", "leaseLeases of cluster 8, others of 9", header({}), header({ cluster: 8n, member: 2n }, 2)],
    ["a term without applied entries", "of which nobody has applied anything", header({ term: 3 })],
    ["a term that decreases", "falls back from term 2 to 1", header({}), header({ term: 1 })],
    ["a term may decrease in a new life", "", header({}), restart, header({ term: 1 })],
    ["revisions in order", "", revision(1), revision(2), revision(2)],
    ["a revision that decreases", "names revision 1, not one from 2 on up to 2", revision(2), revision(1)],
    ["a revision that no member had reached", "names revision 3, not one up to 2", revision(3)],
  ])("%s", (_what, message, ...steps) => {
    for (const step of steps) step();
    expect(cluster.said(checkHeaders)).toEqual(saying(message));
  });

  test("a term may decrease between concurrent responses", () => {
    const early = cluster.history.invoke(1, 1, { kind: "leaseLeases" });
    answer(list);
    cluster.history.settle(early, { kind: "ok", response: list, header: { ...HEADER, term: 1 } });
    expect(cluster.said(checkHeaders)).toBe("");
  });

  test("refuses a response or watch message without a header", () => {
    cluster.answered({ kind: "leaseLeases" }, list);
    const message = { revision: 1, watchId: 0n, created: true, canceled: false, compactRevision: 0 };
    const response = { ...message, cancelReason: "", fragment: false, events: [] };
    cluster.history.watched(cluster.history.openStream(1, 1), { kind: "response", response });
    expect(cluster.said(checkHeaders)).toBe(
      "member 1: leaseLeases answered without a header\nmember 1: watch answered without a header",
    );
  });
});

describe("L-7: lists of leases", () => {
  const grant = (id: bigint): Command => ({ kind: "leaseGrant", id, ttlSeconds: 10 });
  const revoke: Command = { kind: "leaseRevoke", id: 1n };
  const listed =
    (revision: number, ids: bigint[], at = 1) =>
    () =>
      answer(leases(revision, ...ids), {}, at);
  const asked = (command: Command) => () => cluster.ask(command);
  const executed =
    (...commands: Command[]) =>
    () =>
      commands.map((command) => cluster.execute(command));
  const changes = executed(grant(1n), grant(2n), put("a", "1", { lease: 1n }), revoke);
  const outdated = [listed(1, [], 2), listed(1, [1n], 2), listed(2, [2n, 1n], 2), listed(3, [2n], 2)];

  test.each<[string, string, ...(() => void)[]]>([
    ["may be outdated, by a different amount on each member", "", changes, listed(3, [2n]), ...outdated],
    ["never miss a lease", "lists leases", changes, listed(2, [1n])],
    ["never miss all leases", "lists leases", changes, listed(3, [])],
    ["never contain too many", "lists leases", changes, listed(3, [1n, 2n])],
    ["never contain duplicates", "lists leases", changes, listed(3, [2n, 2n])],
    ["are never older than the one before", "never so from change 2", changes, listed(2, [1n, 2n]), listed(1, [1n])],
    ["may be older in a new life", "", executed(grant(1n)), listed(1, [1n]), restart, listed(1, [])],
    ["may have an acknowledged grant", "", asked(grant(1n)), listed(1, [1n])],
    ["never lack an acknowledged grant", "never so from change 1", asked(grant(1n)), listed(1, [])],
    ["may have an acknowledged revoke", "", asked(grant(1n)), asked(revoke), listed(1, [])],
    ["never lack an acknowledged revoke", "never so from change 2", asked(grant(1n)), asked(revoke), listed(1, [1n])],
    ["are never from the future", "never so", listed(1, [1n]), executed(grant(1n))],
  ])("%s", (_what, message, ...steps) => {
    for (const step of steps) step();
    expect(cluster.said(checkLeaseLists)).toEqual(saying(message));
  });
});

describe("N-1: status", () => {
  /** Member 1 leads term 2, and has applied two puts. */
  beforeEach(() => {
    cluster.probe({ member: 1, life: 1, kind: "leader", term: 2 });
    cluster.execute(put("a", "1"));
    cluster.execute(put("a", "2"));
  });

  const RIGHT = { revision: 3, term: 2, leader: 1n, commitIndex: 2, appliedIndex: 2 };
  const said =
    (fields: Partial<typeof RIGHT>, term = 2) =>
    () =>
      answer({ kind: "status", ...RIGHT, ...fields }, { term });
  const first = said({ appliedIndex: 1, revision: 2 });
  const campaigns = () => cluster.probe({ member: 1, life: 1, kind: "voted", term: 3, vote: 1 });
  const loses = () => cluster.probe({ member: 2, life: 1, kind: "leader", term: 3 });

  test.each<[string, string, ...(() => void)[]]>([
    ["correct values", "", first, said({}), said({ commitIndex: 5 }), said({ commitIndex: 5, leader: 0n, term: 3 })],
    [
      "indexes may decrease in a new life",
      "",
      said({}),
      restart,
      said({ revision: 1, commitIndex: 0, appliedIndex: 0 }, 0),
    ],
    ["more applied than committed", "applied 2, and committed only 1", said({ commitIndex: 1 })],
    ["an index of the future", "applied 3, which nobody had", said({ appliedIndex: 3, commitIndex: 3 })],
    ["an applied index that decreases", "applied falls from 2 to 1", said({}), first],
    [
      "a commit index that decreases",
      "committed falls from 4 to 3",
      said({ commitIndex: 4 }),
      said({ commitIndex: 3 }),
    ],
    ["the revision of another index", "revision 3 at index 1, which makes 2", said({ appliedIndex: 1 })],
    ["the term of another index", "header of term 3 at index 2@2", said({}, 3)],
    ["a leader that was not elected", "names 1 the leader of term 1, who never stood", said({ term: 1 })],
    ["a leader that is no member", "names 7 the leader, who is no member", said({ leader: 7n })],
    ["a leader may be elected and deposed at once", "", campaigns, said({ term: 3 })],
    ["a member that lost the election", "the leader of term 3, won by 2", campaigns, loses, said({ term: 3 })],
  ])("%s", (_what, message, ...steps) => {
    for (const step of steps) step();
    expect(cluster.said(checkStatus)).toEqual(saying(message));
  });
});
