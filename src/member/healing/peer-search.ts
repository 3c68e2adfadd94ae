import { type MemberRecord, StoredJsonError } from "../../../storage/stored-json.ts";
import type { WalMetadata } from "../../../storage/wal/wal.ts";
import { hexId } from "../../api/ids.ts";
import type { Config } from "../../config/config.ts";
import { type Found, type JoinDeps, parseMembersResponse, resolvedUrl } from "../../datadir/join.ts";
import { PeerCallError } from "../../peer/transport.ts";

const ASK_MS = 2_000;

/** A member that has this one in its list. */
export interface Witness {
  readonly url: string;
  readonly clusterId: bigint;
  /** This member, as the witness knows it. */
  readonly own: MemberRecord;
}

/** Finds the other members without any data of this one: those of --initial-cluster, and all that they know. */
export class PeerSearch {
  readonly #config: Config;
  readonly #deps: JoinDeps;
  readonly #urls: Set<string>;

  constructor(config: Config, deps: JoinDeps) {
    this.#config = config;
    this.#deps = deps;
    this.#urls = new Set(config.initialCluster.filter(({ name }) => name !== config.name).flatMap(({ urls }) => urls));
  }

  get isHopeless(): boolean {
    return this.#urls.size === 0;
  }

  /** Asks all known URLs once. A text says why one is no witness. `known` are the ids in this member's log, if it has any. */
  ask(known?: WalMetadata): Promise<readonly (Witness | string)[]> {
    return Promise.all([...this.#urls].map((url) => this.#askOne(url, known)));
  }

  async #askOne(url: string, known: WalMetadata | undefined): Promise<Witness | string> {
    let found: Found;
    try {
      found = parseMembersResponse(await this.#deps.askPeer(url, "/members", ASK_MS));
    } catch (error) {
      if (!(error instanceof PeerCallError) && !(error instanceof StoredJsonError)) throw error;
      return `${url}: no list of members (${error.message})`;
    }
    const { clusterId, members } = found;
    if (known !== undefined && known.clusterID !== clusterId) {
      return `${url}: it belongs to cluster ${hexId(clusterId)}, and this member to ${hexId(known.clusterID)}`;
    }
    const own = await this.#ownAmong(members);
    for (const member of members) if (member !== own) for (const other of member.peerURLs) this.#urls.add(other);
    if (own === undefined) return `${url}: it has no member at ${this.#config.advertisePeerUrls.join()}`;
    if (known !== undefined && known.nodeID !== own.id) {
      return `${url}: its member at this address is ${hexId(own.id)}, and the log is that of ${hexId(known.nodeID)}`;
    }
    if (known === undefined && own.name !== "" && own.name !== this.#config.name) {
      return `${url}: its member at this address has the name ${own.name}, and this one ${this.#config.name}`;
    }
    return { url, clusterId, own };
  }

  async #ownAmong(members: readonly MemberRecord[]): Promise<MemberRecord | undefined> {
    const { advertisePeerUrls } = this.#config;
    const named = members.find(({ peerURLs }) => peerURLs.some((url) => advertisePeerUrls.includes(url)));
    if (named !== undefined) return named;
    const resolved = (urls: readonly string[]) => Promise.all(urls.map((url) => resolvedUrl(url, this.#deps)));
    const addresses = await resolved(advertisePeerUrls);
    for (const member of members) {
      if ((await resolved(member.peerURLs)).some((url) => addresses.includes(url))) return member;
    }
    return undefined;
  }
}
