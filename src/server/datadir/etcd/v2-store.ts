import { posix } from "node:path";
import { memberKey, parseMemberKey } from "../../../../storage/schema.ts";
import { stringOf, stringsOf } from "../../../../storage/stored-json.ts";
import type { Cluster } from "../../state/machine.ts";

const NEVER = "0001-01-01T00:00:00Z";
const EVENT_CAPACITY = 1000;

interface V2Node {
  readonly Path: string;
  readonly CreatedIndex: number;
  readonly ModifiedIndex: number;
  readonly ExpireTime: string;
  readonly Value: string;
  readonly Children: Readonly<Record<string, V2Node>> | null;
}

/**
 * The v2 store that etcd 3.5 and 3.6 expect before the database file of a snapshot: the members, the removed members,
 * and the version of the cluster. Quorate itself reads them from the database file.
 */
export function v2StoreJson(cluster: Cluster, index: number): string {
  const leaf = (path: string, value: string): V2Node => ({
    Path: path,
    CreatedIndex: index,
    ModifiedIndex: index,
    ExpireTime: NEVER,
    Value: value,
    Children: null,
  });
  const directory = (path: string, children: readonly V2Node[]): V2Node => ({
    ...leaf(path, ""),
    Children: Object.fromEntries(children.map((child) => [posix.basename(child.Path), child])),
  });
  const members = cluster.members().map(({ id, name, peerURLs, clientURLs, role }) => {
    const path = `/0/members/${memberKey(id)}`;
    const raft = leaf(
      `${path}/raftAttributes`,
      JSON.stringify({ peerURLs, ...(role !== "voter" && { isLearner: true }) }),
    );
    const attributes = JSON.stringify({ name, ...(clientURLs.length > 0 && { clientURLs }) });
    return directory(path, name === "" ? [raft] : [raft, leaf(`${path}/attributes`, attributes)]);
  });
  const removed = cluster.removed().map((id) => leaf(`/0/removed_members/${memberKey(id)}`, ""));
  const ofCluster = [directory("/0/members", members), directory("/0/removed_members", removed)];
  if (cluster.version !== undefined) ofCluster.push(leaf("/0/version", cluster.version));
  const root = directory("/", [directory("/0", ofCluster), directory("/1", [])]);
  // etcd writes its next events into this list, and panics if it is shorter than its capacity.
  const events = Array.from({ length: EVENT_CAPACITY }, () => null);
  const queue = { Events: events, Size: 0, Front: 0, Back: 0, Capacity: EVENT_CAPACITY };
  const hub = { EventHistory: { Queue: queue, StartIndex: 0, LastIndex: 0 } };
  return JSON.stringify({ Root: root, WatcherHub: hub, CurrentIndex: index, Stats: {}, CurrentVersion: 2 });
}

/** Reads what `v2StoreJson` writes, as etcd stores it in its snapshot files. Throws if the text has another format. */
export function parseV2Store(json: string) {
  const { Root } = JSON.parse(json) as { readonly Root?: V2Node };
  const childrenOf = (node: V2Node | undefined): Readonly<Record<string, V2Node>> => node?.Children ?? {};
  const cluster = childrenOf(childrenOf(Root)["0"]);
  const members = Object.entries(childrenOf(cluster["members"])).map(([key, { Children }]) => {
    const { peerURLs, isLearner } = fieldsOf(Children?.["raftAttributes"]);
    const { name, clientURLs } = fieldsOf(Children?.["attributes"]);
    return {
      id: parseMemberKey(key),
      name: stringOf(name, "name"),
      peerURLs: stringsOf(peerURLs, "peerURLs"),
      clientURLs: stringsOf(clientURLs, "clientURLs"),
      role: isLearner === true ? "learner" : "voter",
    };
  });
  return {
    members,
    removed: Object.keys(childrenOf(cluster["removed_members"])).map(parseMemberKey),
    version: cluster["version"]?.Value,
  };
}

export interface V2Key {
  readonly path: string;
  /** In milliseconds since 1970, or infinite. */
  readonly expiresAt: number;
}

/** Yields all nodes except for directories. */
export function* keysOfV2Store(json: string): Iterable<V2Key> {
  const { Root } = JSON.parse(json) as { readonly Root?: V2Node };
  const nodes = Root === undefined ? [] : [Root];
  for (const { Path: path, Children, ExpireTime } of nodes) {
    if (Children) for (const child of Object.values(Children)) nodes.push(child);
    else yield { path, expiresAt: ExpireTime === NEVER ? Number.POSITIVE_INFINITY : Date.parse(ExpireTime) };
  }
}

function fieldsOf(node: V2Node | undefined): Readonly<Record<string, unknown>> {
  return JSON.parse(node?.Value || "{}") as Readonly<Record<string, unknown>>;
}
