import type { SnapshotMetadata } from "../../../../raft/types.ts";
import type { Backend, ReceivedFile, RowSource } from "../../../../storage/backend.ts";
import { openBolt } from "../../../../storage/bbolt/reader.ts";
import { ChunkReader } from "../../../../storage/chunk-reader.ts";
import type { Disk, DiskFile } from "../../../../storage/disk/disk.ts";
import { closing } from "../../../../storage/disk/files.ts";
import { isDiskFull } from "../../../../storage/store/errors.ts";
import { hexId } from "../../../api/ids.ts";
import type { Env, Timer } from "../../../platform/env.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { Observer } from "../../../platform/metrics/observer.ts";
import { correctMembers } from "../../datadir/etcd/adopted-cluster.ts";
import { nameState, removeStaged } from "../../datadir/files/install.ts";
import { stateFiles } from "../../datadir/files/state-files.ts";
import { adoptStore, isOfFile, pointOfFile, StoreFileError, saveStore } from "../../datadir/files/store-file.ts";
import { type SnapshotMessage, SnapshotRefusedError } from "../../peer/transport.ts";
import { saveV2Store } from "../v2-copies.ts";

/** The segments of a broken transfer wait this long for the next one, if they have this size. */
const KEPT_MS = 600_000;
const KEPT_FROM_BYTES = 1 << 20;

/** The status with which a member refuses a snapshot for which it has no room. */
export const DISK_FULL = 507;

export interface SnapshotReceiverDeps {
  readonly env: Env;
  readonly disk: Disk;
  readonly log: Logger;
  readonly observer: Observer;
  readonly memberDir: string;
  readonly openBackend: (path: string) => Promise<Backend>;
  /** This member's commit index. A snapshot up to that index is useless. */
  readonly commitIndex: () => number;
  /** Passes the saved snapshot to Raft. Resolves with whether the log will start from it. */
  readonly onReceived: (message: SnapshotMessage) => Promise<boolean>;
  /** Inspects a valid state before it can be installed. Throws to refuse it. */
  readonly inspect?: (rows: RowSource, point: SnapshotMetadata) => Promise<void>;
}

/**
 * Receives a snapshot from the leader. It checks it, and builds a second state store from it beside the current one
 * (install.ts). Only one block or slice of rows is in memory at a time. After any failure, it refuses the snapshot, and the
 * member continues unchanged. This includes errors of the member's own disk, because no acknowledged data depends on these
 * files.
 */
export class SnapshotReceiver {
  readonly #deps: SnapshotReceiverDeps;
  #receiving: Promise<void> | undefined;
  /** The new store, during a transfer and after one that broke off. */
  #building: Backend | undefined;
  #giveUpTimer: Timer | undefined;
  /** The saved state is the one from which this member will restart. It must not be changed any more. */
  #isAccepted = false;
  #stopped = false;

  constructor(deps: SnapshotReceiverDeps) {
    this.#deps = deps;
  }

  /** Resolves when Raft has accepted the snapshot or does not need it. Rejects with SnapshotRefusedError. */
  async receive(message: SnapshotMessage, file: AsyncIterable<Uint8Array>): Promise<void> {
    const { env, observer } = this.#deps;
    const counts = observer.receivedSnapshots.of(hexId(message.from));
    const startedAt = env.now();
    counts.running++;
    try {
      await this.#receiveOne(message, file);
      counts.succeeded++;
      counts.seconds.observe((env.now() - startedAt) / 1_000);
    } catch (error) {
      counts.failed++;
      throw error;
    } finally {
      counts.running--;
    }
  }

  async #receiveOne(message: SnapshotMessage, file: AsyncIterable<Uint8Array>): Promise<void> {
    const { log, commitIndex, onReceived } = this.#deps;
    if (this.#stopped || this.#isAccepted || this.#receiving !== undefined)
      throw new SnapshotRefusedError(503, "not now");
    if (message.snapshot.metadata.index <= commitIndex()) {
      await onReceived(message);
      return;
    }
    const about = { "snapshot-index": message.snapshot.metadata.index, from: hexId(message.from) };
    log.info(about, "receiving database snapshot");
    const receiving = this.#save(message, file);
    this.#receiving = receiving.catch(() => undefined);
    try {
      await receiving;
    } catch (error) {
      if (error instanceof SnapshotRefusedError) throw error;
      if (isOfFile(error)) throw new SnapshotRefusedError(400, `the file is of no use: ${error.message}`);
      log.warn({ ...about, error: String(error) }, "failed to save a received database snapshot");
      if (isDiskFull(error))
        throw new SnapshotRefusedError(DISK_FULL, "the snapshot could not be saved: the disk is full");
      throw new SnapshotRefusedError(500, "the snapshot could not be saved");
    } finally {
      this.#receiving = undefined;
    }
  }

  /** The segments that a sender need not send again. */
  get receivedFiles(): readonly ReceivedFile[] {
    return this.#building?.receivedFiles ?? [];
  }

  /** Resolves when all disk access has ended. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#giveUpTimer?.cancel();
    await this.#receiving;
    await this.#closeBuilding();
  }

  readonly #throwIfStopped = (): void => {
    if (this.#stopped) throw new SnapshotRefusedError(503, "the member stops");
  };

  async #save(message: SnapshotMessage, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const { disk, log, memberDir, onReceived } = this.#deps;
    const { part } = stateFiles(memberDir);
    await (this.#building === undefined ? removeStaged(disk, memberDir) : disk.removeTree(part));
    try {
      const metadata = await closing(await disk.create(part), (file) => this.#fill(message, chunks, file));
      await saveV2Store(message, this.#deps);
      await nameState(disk, memberDir, metadata);
      this.#throwIfStopped();
      log.info({ "snapshot-index": metadata.index }, "received and saved database snapshot");
      this.#isAccepted = await onReceived({ ...message, snapshot: { metadata, data: new Uint8Array(0) } });
    } finally {
      // A stopping member keeps the files: its log may already refer to them, and the next start decides.
      if (!this.#isAccepted && !this.#stopped && this.#building === undefined) await removeStaged(disk, memberDir);
    }
  }

  /** Closes the new store, unless the transfer broke off within its segments and is worth continuing. */
  async #fill(message: SnapshotMessage, chunks: AsyncIterable<Uint8Array>, file: DiskFile): Promise<SnapshotMetadata> {
    const { memberDir, openBackend } = this.#deps;
    const backend = this.#building ?? (await openBackend(stateFiles(memberDir).building));
    this.#building = backend;
    this.#giveUpTimer?.cancel();
    const input = new ChunkReader(chunks, this.#throwIfStopped);
    let isKept = false;
    try {
      await this.#store(input, backend, file);
      return await this.#build(message, file, backend);
    } catch (error) {
      const bytes = this.receivedFiles.reduce((sum, received) => sum + received.bytes, 0);
      isKept = error === input.failure && backend.stagedBytes === 0 && bytes >= KEPT_FROM_BYTES && !this.#stopped;
      throw error;
    } finally {
      if (isKept) this.#giveUpLater();
      else await this.#closeBuilding();
    }
  }

  async #closeBuilding(): Promise<void> {
    const backend = this.#building;
    this.#building = undefined;
    await backend?.close();
  }

  #giveUpLater(): void {
    const giveUp = (): void => (this.#receiving === undefined ? this.#giveUp() : this.#giveUpLater());
    this.#giveUpTimer = this.#deps.env.setTimer(giveUp, KEPT_MS);
  }

  #giveUp(): void {
    const { disk, log, memberDir } = this.#deps;
    this.#receiving = this.#closeBuilding()
      .then(() => removeStaged(disk, memberDir))
      .catch((error: unknown) => log.warn({ error: String(error) }, "could not remove an incomplete snapshot"))
      .finally(() => {
        this.#receiving = undefined;
      });
  }

  async #store(input: ChunkReader, backend: Backend, file: DiskFile): Promise<void> {
    const { env, observer } = this.#deps;
    const startedAt = env.now();
    await saveStore(input, backend, file);
    const writtenAt = env.now();
    await file.sync();
    await backend.flush();
    observer.snapshotSyncs.observe((env.now() - writtenAt) / 1_000);
    observer.snapshotSaves.observe((env.now() - startedAt) / 1_000);
  }

  async #build(message: SnapshotMessage, file: DiskFile, backend: Backend): Promise<SnapshotMetadata> {
    const { observer, inspect } = this.#deps;
    // The reader checks each page that has rows. The others do not matter for a copy.
    const bolt = await openBolt(file);
    const metadata = await pointOfFile(bolt);
    const named = message.snapshot.metadata;
    const point = `it stands at entry ${metadata.index} of term ${metadata.term}`;
    if (metadata.index < named.index)
      throw new StoreFileError(`${point}, and was sent for one at entry ${named.index} or later`);
    if (metadata.term > message.term) throw new StoreFileError(`${point}, and was sent in term ${message.term}`);
    observer.isBuildingStore = true;
    try {
      await adoptStore(bolt, backend, this.#throwIfStopped);
      const { confState } = named;
      const data = Buffer.from(message.snapshot.data).toString("utf8");
      if (metadata.index === named.index) await correctMembers(backend, { data, confState });
    } finally {
      observer.isBuildingStore = false;
    }
    if (inspect !== undefined) await closing(backend.snapshot(), (rows) => inspect(rows, metadata));
    return metadata;
  }
}
