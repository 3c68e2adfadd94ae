import { beforeEach, describe, expect, test } from "vitest";
import type { Config } from "../../../../src/server/config/config.ts";
import type { JoinDeps } from "../../../../src/server/datadir/start/join.ts";
import { PeerCallError, type PeerResponse } from "../../../../src/server/peer/transport.ts";
import { memberJson } from "../../../../storage/stored-json.ts";
import { silent } from "../../../support/silent-logger.ts";
import { configWith, Machine } from "../machine.ts";
import { startData } from "../start-data.ts";

/** A running cluster of a and b. Member 3 at c:1 was added to it and starts as c. */
const A = { id: 1n, name: "a", peerURLs: ["http://a:1"], clientURLs: ["http://a:2"], role: "voter" as const };
const B = {
  id: 2n,
  name: "b",
  peerURLs: ["http://b:1", "http://b:9"],
  clientURLs: ["http://b:2"],
  role: "voter" as const,
};
const C = { id: 0xffffffffffffffffn, name: "", peerURLs: ["http://c:1"], clientURLs: [], role: "learner" as const };

type Say = (path: string) => PeerResponse | undefined;
let peers: Map<string, Say>;
let asked: string[];
let hosts: Map<string, string>;
let warnings: string[];

function respond(status: number, body: string, headers: Record<string, string> = {}): PeerResponse {
  return { status, body: Buffer.from(body), headers };
}

function member(members: readonly Parameters<typeof memberJson>[0][], version = "3.6.0", downgrade = "false"): Say {
  return (path) => {
    switch (path) {
      case "/members":
        return respond(200, `[${members.map(memberJson).join()}]\n`, { "x-etcd-cluster-id": "cdf818194e3a8c32" });
      case "/version":
        return respond(200, JSON.stringify({ etcdserver: "3.6.14", etcdcluster: version }));
      case "/downgrade/enabled":
        return respond(200, downgrade);
      default:
        return respond(404, "404 page not found\n");
    }
  };
}

beforeEach(() => {
  asked = [];
  warnings = [];
  hosts = new Map();
  peers = new Map([
    ["http://a:1", member([A, B, C])],
    ["http://b:1", member([A, B, C])],
  ]);
});

const deps: JoinDeps = {
  log: { ...silent, warn: (_fields, message) => void warnings.push(message) },
  askPeer: async (url, path) => {
    asked.push(url + path);
    const answer = peers.get(url)?.(path);
    if (answer === undefined) throw new PeerCallError(`${url}: nobody there`, false);
    return answer;
  },
  resolveHost: async (host) => hosts.get(host) ?? host,
};

async function joinCluster(config: Config, network: JoinDeps) {
  const { clusterId, memberId, joined } = await startData(config, { ...new Machine().deps, ...network });
  return { clusterId, memberId, members: joined };
}

function configOf(cluster: string, ...flags: string[]): Config {
  return configWith("--name=c", `--initial-cluster=${cluster}`, "--initial-cluster-state=existing", ...flags);
}

const ALL = "a=http://a:1,b=http://b:9,b=http://b:1,c=http://c:1";

test("the ids, also above 2^53, come from the cluster, whose members are found by their URLs", async () => {
  expect(await joinCluster(configOf(ALL), deps)).toEqual({
    clusterId: 0xcdf818194e3a8c32n,
    memberId: C.id,
    members: [A, B, C],
  });
  // The names in --initial-cluster may differ from those in the cluster, except for the own name.
  const others = ALL.replace("a=", "x=").replaceAll("b=", "y=");
  expect((await joinCluster(configOf(others), deps)).memberId).toBe(C.id);
  expect(asked.some((url) => url.startsWith("http://c:1"))).toBe(false);
});

test("host names are resolved before URLs are compared", async () => {
  hosts.set("localhost", "127.0.0.1");
  const local = { ...C, peerURLs: ["http://localhost:7"] };
  peers.set("http://a:1", member([A, B, local]));
  const joined = await joinCluster(configOf(ALL.replace("http://c:1", "http://127.0.0.1:7")), deps);
  expect(joined.memberId).toBe(C.id);
});

test("a member that does not know the cluster's version yet is ignored", async () => {
  peers.set("http://b:1", member([A, B, C], "not_decided"));
  expect((await joinCluster(configOf(ALL), deps)).memberId).toBe(C.id);
});

test("the next member is asked if one does not respond or does not know the new member yet", async () => {
  peers.delete("http://a:1");
  peers.set("http://b:1", member([A, B]));
  peers.set("http://b:9", member([A, B, C]));
  expect((await joinCluster(configOf(ALL), deps)).memberId).toBe(C.id);
  expect(asked.slice(0, 3)).toEqual(["http://a:1/members", "http://b:1/members", "http://b:9/members"]);
  expect(warnings).toContain("failed to get cluster response");
});

describe("a member cannot join with", () => {
  const cases: readonly (readonly [what: string, cluster: string, message: string])[] = [
    ["no other member to ask", "c=http://c:1", "could not retrieve cluster information from the given URLs"],
    ["no response", "x=http://x:1,c=http://c:1", "cannot fetch cluster info from peer urls"],
    ["too many members", `${ALL},d=http://d:1`, "member count is unequal"],
    ["too few members", "a=http://a:1,c=http://c:1", "member count is unequal"],
    ["another URL of a member", ALL.replace("http://b:9", "http://b:8"), "no match found for existing member (2,"],
  ];
  test.each(cases)("%s", async (_what, cluster, message) => {
    await expect(joinCluster(configOf(cluster), deps)).rejects.toThrow(message);
    await expect(joinCluster(configOf(cluster), deps)).rejects.toThrow("etcdctl member add");
  });

  test.each([
    respond(500, "[]", { "x-etcd-cluster-id": "1" }),
    respond(200, "[]", { "x-etcd-cluster-id": "1" }),
    respond(200, `[${memberJson(A)}]`),
    respond(200, `[${memberJson(A)}]`, { "x-etcd-cluster-id": "xyz" }),
    respond(200, "{", { "x-etcd-cluster-id": "1" }),
    respond(200, '[{"id":-1}]', { "x-etcd-cluster-id": "1" }),
  ])("an invalid response: %j", async (answer) => {
    peers = new Map([["http://a:1", () => answer]]);
    await expect(joinCluster(configOf(ALL), deps)).rejects.toThrow("could not retrieve cluster information");
  });

  test("the id of a member that has already run", async () => {
    for (const role of ["learner", "voter"] as const) {
      peers.set("http://a:1", member([A, B, { ...C, role, name: "c", clientURLs: ["http://c:2"] }]));
      await expect(joinCluster(configOf(ALL), deps)).rejects.toThrow("has already been bootstrapped");
    }
  });

  test("a cluster version that this member does not support, or that is not decided yet", async () => {
    for (const version of ["3.8.0", "2.3.0", "4.0.0"]) {
      peers.set("http://a:1", member([A, B, C], version));
      await expect(joinCluster(configOf(ALL), deps)).rejects.toThrow("incompatible with current running cluster");
    }
    for (const url of ["http://a:1", "http://b:1"]) peers.set(url, member([A, B, C], "not_decided"));
    await expect(joinCluster(configOf(ALL), deps)).rejects.toThrow("its version is not known");
    peers.set("http://a:1", member([A, B, C], "3.6.0"));
    peers.delete("http://b:1");
    await expect(joinCluster(configOf(ALL, "--etcd-version=3.5"), deps)).rejects.toThrow(
      "its version is 3.6.0, this member speaks only 3.5 because of --etcd-version",
    );
    // During a downgrade, the cluster still has the version before it. One member that responds is enough.
    peers.set("http://a:1", member([A, B, C], "3.6.0", "true"));
    expect((await joinCluster(configOf(ALL, "--etcd-version=3.5"), deps)).memberId).toBe(C.id);
    peers.set("http://a:1", (path) => (path === "/members" ? member([A, B, C])(path) : undefined));
    await expect(joinCluster(configOf(ALL), deps)).rejects.toThrow("its version is not known");
  });
});

test.each([
  ["existing", "3.4.23", "3.4.0", "a runs etcd 3.4.23"],
  ["existing", "3.4.23", "3.0.0", "a runs etcd 3.4.23"],
  ["existing", "3.5.36", "3.4.0", "a says that the cluster has version 3.4.0"],
  ["new", "3.4.23", "not_decided", "a runs etcd 3.4.23"],
])("a first start as %s is refused beside etcd %s in a cluster of %s", async (state, etcdserver, etcdcluster, why) => {
  const versions = respond(200, JSON.stringify({ etcdserver, etcdcluster }));
  const members = [A, B, C].map((each) => ({ ...each, clientURLs: [] }));
  peers = new Map([["http://a:1", (path) => (path === "/version" ? versions : member(members)(path))]]);
  const machine = new Machine();
  const config = configOf(ALL, `--initial-cluster-state=${state}`, "--initial-advertise-peer-urls=http://c:1");
  await expect(startData(config, { ...machine.deps, ...deps })).rejects.toThrow(new RegExp(`${why}.*quorate import`));
  expect(machine.disk.paths()).toEqual([]);
});
