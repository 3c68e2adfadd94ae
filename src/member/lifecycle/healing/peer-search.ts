import { type MemberRecord, StoredJsonError } from "../../../../storage/stored-json.ts";
import type { WalMetadata } from "../../../../storage/wal/wal.ts";
import { hexId } from "../../../api/ids.ts";
import type { Config } from "../../../config/config.ts";
import { asHistory, type History } from "../../../datadir/history-file.ts";
import { type Found, type JoinDeps, parseMembersResponse, resolvedUrl } from "../../../datadir/join.ts";
import type { Repair } from "../../../datadir/repair.ts";
import { HISTORY_HEADER, HISTORY_PATH, isHistoryId, mayExchange, UNNAMED } from "../../../peer/history-claim.ts";
import { PeerCallError, type PeerResponse } from "../../../peer/transport.ts";
import type { AskPeer } from "./copies.ts";

const ASK_MS = 2_000;

/** A member that has this one in its list. */
export interface Witness {
  readonly url: string;
  readonly clusterId: bigint;
  readonly historyId: string | undefined;
  /** This member, as the witness knows it. */
  readonly own: MemberRecord;
}

/** Finds the other members of the same history: those of --initial-cluster, --join and of the own store, and all that they know. */
export class PeerSearch {
  /** In the last `ask`: whether a member had another history, and whether one was starting or healing. */
  hasMetOtherHistory = false;
  hasMetBusyMember = false;
  /** Whether a member of the same history did not have this one at its address. */
  hasMetStranger = false;
  readonly #config: Config;
  readonly #deps: JoinDeps;
  readonly #urls: Set<string>;
  /** The URLs of the other members in the latest list. `#urls` may also have those of former members. */
  #memberUrls: readonly string[] | undefined;
  #history: string | undefined;
  /** Whether the data has no history id, although the member has run. */
  #isUnnamed = false;
  /** The URLs of members that know that this one has run. */
  readonly #acquaintances = new Set<string>();

  constructor(config: Config, deps: JoinDeps) {
    this.#config = config;
    this.#deps = deps;
    this.#urls = new Set(config.initialCluster.filter(({ name }) => name !== config.name).flatMap(({ urls }) => urls));
    for (const url of config.join?.founders ?? []) if (!config.advertisePeerUrls.includes(url)) this.#urls.add(url);
  }

  learn({ ids, members, history, hardState }: Pick<Repair, "ids" | "members" | "history" | "hardState">): void {
    const { advertisePeerUrls } = this.#config;
    const own = members.find(({ id, name }) => (ids === undefined ? name === this.#config.name : id === ids.nodeID));
    const others = members.filter((member) => member !== own).flatMap(({ peerURLs }) => peerURLs);
    for (const url of others) if (!advertisePeerUrls.includes(url)) this.#urls.add(url);
    if (others.length > 0) this.#memberUrls ??= others;
    const hasRun = own === undefined ? (hardState?.term ?? 0) > 1 : own.clientURLs.length > 0;
    this.#history = history.history?.id;
    this.#isUnnamed = hasRun && this.#history === undefined && history.candidate === undefined;
  }

  /** Without any list of members, only --initial-cluster says who they are. */
  readonly members = (): AskPeer[] => this.peers(this.#memberUrls);

  /** Returns the history of a member that claims an id, or undefined if it does not answer. */
  async historyOf({ url }: Witness): Promise<History | undefined> {
    try {
      return asHistory(JSON.parse((await this.#deps.askPeer(url, HISTORY_PATH, ASK_MS)).body.toString())?.history);
    } catch (error) {
      if (error instanceof PeerCallError || error instanceof SyntaxError) return undefined;
      throw error;
    }
  }

  peers(urls: Iterable<string> = this.#urls): AskPeer[] {
    return [...urls].map((url) => async (path, timeoutMs) => {
      const response = await this.#deps.askPeer(url, path, timeoutMs);
      const conflict = this.#conflictWith(url, response);
      if (conflict !== undefined) throw new PeerCallError(conflict, true);
      return response;
    });
  }

  #conflictWith(url: string, { headers }: PeerResponse): string | undefined {
    const claim = headers[HISTORY_HEADER]?.toString();
    if (!mayExchange(this.#history, claim))
      return `${url}: it has the history ${claim}, and this member ${this.#history}`;
    const isStranger = this.#isUnnamed && claim !== undefined && claim !== UNNAMED && !this.#acquaintances.has(url);
    return isStranger ? `${url}: it has the history ${claim}, in which this member has never run` : undefined;
  }

  get isHopeless(): boolean {
    return this.#urls.size === 0;
  }

  /** Asks all known URLs once. A text says why one is no witness. `known` are the ids in this member's log, if it has any. */
  ask(known?: WalMetadata): Promise<readonly (Witness | string)[]> {
    this.hasMetOtherHistory = false;
    this.hasMetBusyMember = false;
    this.hasMetStranger = false;
    return Promise.all([...this.#urls].map((url) => this.#askOne(url, known)));
  }

  async #askOne(url: string, known: WalMetadata | undefined): Promise<Witness | string> {
    let found: Found;
    let response: PeerResponse;
    try {
      response = await this.#deps.askPeer(url, "/members", ASK_MS);
      this.hasMetBusyMember ||= response.status === 503;
      if (response.status === 503) return `${url}: ${response.body.toString("utf8", 0, 200).trim()}`;
      found = parseMembersResponse(response);
    } catch (error) {
      if (!(error instanceof PeerCallError) && !(error instanceof StoredJsonError)) throw error;
      // A member accepts connections while it reads its data, and answers later.
      this.hasMetBusyMember ||= error instanceof PeerCallError && error.connected;
      return `${url}: no list of members (${error.message})`;
    }
    const { clusterId, members } = found;
    if (known !== undefined && known.clusterID !== clusterId) {
      return `${url}: it belongs to cluster ${hexId(clusterId)}, and this member to ${hexId(known.clusterID)}`;
    }
    const own = await this.#ownAmong(members);
    if (own !== undefined && own.clientURLs.length > 0) this.#acquaintances.add(url);
    else this.#acquaintances.delete(url);
    const conflict = this.#conflictWith(url, response);
    this.hasMetOtherHistory ||= conflict !== undefined;
    if (conflict !== undefined) return conflict;
    for (const member of members) if (member !== own) for (const other of member.peerURLs) this.#urls.add(other);
    this.hasMetStranger ||= own?.id !== known?.nodeID;
    if (own === undefined) return `${url}: it has no member at ${this.#config.advertisePeerUrls.join()}`;
    if (known !== undefined && known.nodeID !== own.id) {
      return `${url}: its member at this address is ${hexId(own.id)}, and the log is that of ${hexId(known.nodeID)}`;
    }
    if (known === undefined && own.name !== "" && own.name !== this.#config.name) {
      return `${url}: its member at this address has the name ${own.name}, and this one ${this.#config.name}`;
    }
    this.#memberUrls = members.filter((member) => member !== own).flatMap(({ peerURLs }) => peerURLs);
    const claim = response.headers[HISTORY_HEADER];
    return { url, clusterId, own, historyId: isHistoryId(claim) ? claim : undefined };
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
