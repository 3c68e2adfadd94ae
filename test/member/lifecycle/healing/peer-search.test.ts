import { expect, test } from "vitest";
import type { Config } from "../../../../src/config/config.ts";
import { PeerSearch } from "../../../../src/member/lifecycle/healing/peer-search.ts";
import { HISTORY_HEADER } from "../../../../src/peer/history-claim.ts";
import { memberJson } from "../../../../storage/stored-json.ts";
import { member } from "../../../datadir/etcd-directory.ts";
import { silent } from "../../../support/silent-logger.ts";

test("an address that only --initial-cluster still has does not count as that of a member", async () => {
  const [own, other] = [member(1n), member(2n)];
  const initialCluster = [{ name: "removed", urls: ["http://127.0.0.1:1"] }];
  const config = { name: own.name, advertisePeerUrls: own.peerURLs, initialCluster } as unknown as Config;
  const askPeer = async (url: string) => ({ status: 200, headers: {}, body: Buffer.from(url) });
  const search = new PeerSearch(config, { log: silent, askPeer, resolveHost: async (host) => host });
  search.learn({ ids: { nodeID: 1n, clusterID: 9n }, members: [own, other], history: {}, hardState: undefined });
  const asked = await Promise.all(search.members().map(async (ask) => String((await ask("/", 1)).body)));
  expect(asked).toEqual(other.peerURLs);
});

test("a store without a log and a history id takes nothing from a history in which its member has not run", async () => {
  const own = { ...member(1n), name: "own", clientURLs: ["http://127.0.0.1:1"] };
  const config = { name: own.name, advertisePeerUrls: own.peerURLs, initialCluster: [] } as unknown as Config;
  const headers = { "x-etcd-cluster-id": "9", [HISTORY_HEADER]: "0123456789abcdef" };
  const body = Buffer.from(`[${memberJson({ ...own, clientURLs: [] })}]`);
  const askPeer = async () => ({ status: 200, headers, body });
  const search = new PeerSearch(config, { log: silent, askPeer, resolveHost: async (host) => host });
  search.learn({ ids: undefined, members: [own, member(2n)], history: {}, hardState: undefined });
  expect(await search.ask()).toEqual([expect.stringContaining("in which this member has never run")]);
});
