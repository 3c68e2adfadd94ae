import { expect, test } from "vitest";
import { ReleaseCheck } from "../../../../src/server/member/cluster/release-check.ts";
import { PeerCallError, type PeerRequest } from "../../../../src/server/peer/transport.ts";
import type { Replicator } from "../../../../src/server/replication/replicator.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";
import { clusterOf, memberOf } from "../fakes.ts";

/** Returns the status and the body for a path. */
type Program = (path: string) => readonly [number, string];

const etcd: Program = () => [404, "404 page not found\n"];
const tooOld: Program = (path) => (path === "/quorate/strain" ? [200, "0\n"] : etcd(path));
const supported: Program = (path) => (path === "/quorate/capacity" ? [200, '{"member":"2"}\n'] : tooOld(path));
const starting: Program = () => [503, "the member is starting\n"];
const mute: Program = () => {
  throw new PeerCallError("timeout", true);
};

const WARNING = expect.stringMatching(/^m2: a peer runs .* too old: a rolling upgrade skips no release/);

/** Member 1 and its peer. */
function setUp() {
  const env = new FakeEnv();
  const peer = { program: mute, since: 1, requests: 0 };
  const warnings: string[] = [];
  const warn = (fields: Record<string, string>, text: string) =>
    warnings.push(`${fields["remote-peer-name"]}: ${text}`);
  const request = async (_id: bigint, { path }: PeerRequest) => {
    peer.requests++;
    const [status, body] = peer.program(path);
    return { status, headers: {}, body: Buffer.from(body) };
  };
  const replicator = {
    memberId: 1n,
    electionMs: 1_000,
    scope: new Scope(env),
    log: { ...silent, warn },
    machine: { cluster: clusterOf(() => [memberOf(1n), memberOf(2n)]) },
    transport: { request, activeSince: () => peer.since },
  };
  new ReleaseCheck(replicator as unknown as Replicator).start();
  const warningsAfter = async (changes: Partial<typeof peer>) => {
    Object.assign(peer, changes);
    for (let second = 0; second < 60; second++) await env.advance(1_000);
    return warnings.splice(0);
  };
  return { peer, warningsAfter };
}

test("a peer that is too old is logged once for each connection, until it is upgraded", async () => {
  const { warningsAfter } = setUp();
  expect(await warningsAfter({ program: tooOld })).toEqual([WARNING]);
  expect(await warningsAfter({ since: 2 })).toEqual([WARNING]);
  expect(await warningsAfter({ since: 3, program: supported })).toEqual([]);
});

test.for([
  ["etcd", etcd, 2],
  ["a supported release", supported, 1],
] as const)("%s is not too old, and is checked only once", async ([, program, requests]) => {
  const { peer, warningsAfter } = setUp();
  expect([await warningsAfter({ program }), peer.requests]).toEqual([[], requests]);
});

test.for([
  ["starts", starting],
  ["does not answer", mute],
] as const)("a peer that %s is not too old, and is asked again", async ([, program]) => {
  const { warningsAfter } = setUp();
  expect(await warningsAfter({ program })).toEqual([]);
  expect(await warningsAfter({ program: tooOld })).toEqual([WARNING]);
});

test("an etcd that Quorate replaces between the two questions is not too old", async () => {
  const { peer, warningsAfter } = setUp();
  const program: Program = (path) => {
    Object.assign(peer, { since: 2, program: supported });
    return etcd(path);
  };
  expect(await warningsAfter({ program })).toEqual([]);
});
