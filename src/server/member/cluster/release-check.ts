import { hexId } from "../../../api/ids.ts";
import { TOO_OLD } from "../../../platform/version.ts";
import { ask } from "../../peer/question.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { CAPACITY } from "../upkeep/disk-quota.ts";
import { DISK_DELAY } from "./resignation.ts";

const CHECK_MS = 5_000;

/**
 * Logs each peer that runs a release of Quorate from which no rolling upgrade is supported. It refuses nothing, because the quorum
 * may need that peer. Such a release lacks the route CAPACITY, like etcd. Unlike etcd, it has the route DISK_DELAY.
 */
export class ReleaseCheck implements Part {
  readonly #replicator: Replicator;
  /** The start of the last checked connection of each peer. A program changes only with a restart, which shows as a new connection. */
  readonly #checked = new Map<bigint, number>();

  constructor(replicator: Replicator) {
    this.#replicator = replicator;
  }

  start(): void {
    const { machine, memberId, scope } = this.#replicator;
    scope.every(CHECK_MS, async () => {
      const peers = machine.cluster.members().filter(({ id }) => id !== memberId);
      await Promise.all(peers.map(({ id, name }) => this.#check(id, name)));
    });
  }

  async #check(id: bigint, name: string): Promise<void> {
    const { log, transport } = this.#replicator;
    const activeSince = transport.activeSince(id);
    if (activeSince === undefined || activeSince === this.#checked.get(id)) return;
    const isTooOld = await this.#isTooOld(id);
    // After a restart, the two answers may come from different programs.
    if (isTooOld === undefined || transport.activeSince(id) !== activeSince) return;
    this.#checked.set(id, activeSince);
    if (isTooOld) log.warn({ "remote-peer-id": hexId(id), "remote-peer-name": name }, `a peer ${TOO_OLD}`);
  }

  /** Returns undefined if the peer does not tell. */
  async #isTooOld(id: bigint): Promise<boolean | undefined> {
    const capacity = await ask(this.#replicator, id, CAPACITY);
    if (capacity.kind !== "unsupported") return capacity.kind === "answered" ? false : undefined;
    const delay = await ask(this.#replicator, id, DISK_DELAY);
    if (delay.kind === "answered") return true;
    return delay.kind === "unsupported" ? false : undefined;
  }
}
