/** Writes the data directory of a member with a seeded history, and remembers each state that the member had. */
import { encode } from "../../../../proto/codec.ts";
import * as pb from "../../../../proto/generated/etcdserverpb.ts";
import { ENTRY_NORMAL, type Entry } from "../../../../raft/types.ts";
import { finishCompaction } from "../../../../src/server/datadir/start/apply-whole.ts";
import { type MemberData, release } from "../../../../src/server/datadir/start/member-data.ts";
import type { Command } from "../../../../src/server/state/command.ts";
import type { StateMachine } from "../../../../src/server/state/machine.ts";
import { configOf } from "../../../../src/tools/cli/data/member-config.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { nodeDisk } from "../../../../storage/disk/node-disk.ts";
import { withoutSync } from "../../../../storage/disk/unsynced-disk.ts";
import { decodeRow } from "../../../../storage/mvcc/stored-pair.ts";
import { openLevelBackend } from "../../../../storage/store/level-backend.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { createRandom, type Random } from "../../../support/random.ts";
import { silent } from "../../../support/silent-logger.ts";
import { startData } from "../../datadir/start-data.ts";

const LOG_FILE_BYTES = 65_536;
const KEYS = 40;

/** Saves the syncs, and the 64 MB of zeros in the log of each restore. */
export const quickDisk: Disk = withoutSync({
  ...nodeDisk,
  async create(path) {
    const file = await nodeDisk.create(path);
    const allocate = file.allocate.bind(file);
    file.allocate = (size) => allocate(Math.min(size, LOG_FILE_BYTES));
    return file;
  },
});

export interface Pair {
  readonly value: string;
  readonly lease: bigint;
  readonly modRevision: number;
}

export function pairsOf({ mvcc }: StateMachine): Map<string, Pair> {
  const pairs = new Map<string, Pair>();
  mvcc.visit("\0", "\0", mvcc.currentRevision, (version) => {
    const { value, lease, modRevision } = decodeRow(mvcc.value(version));
    pairs.set(version.key, { value: Buffer.from(value).toString("latin1"), lease, modRevision });
    return true;
  });
  return pairs;
}

type Storage = Pick<Parameters<typeof startData>[1], "disk" | "openBackend">;

export function openData(
  dataDir: string,
  flags: Readonly<Record<string, string>> = {},
  storage?: Storage,
): Promise<MemberData> {
  return startData(configOf({ "data-dir": dataDir, "wal-segment-bytes": `${LOG_FILE_BYTES}`, ...flags }), {
    env: new FakeEnv(),
    disk: quickDisk,
    log: silent,
    openBackend: (path) => openLevelBackend(path, { disk: quickDisk, segmentBytes: 60_000 }),
    askPeer: () => Promise.reject(new Error("a single member has no peers")),
    resolveHost: async (host) => host,
    ...storage,
  });
}

export const put = (key: string, value: string | Buffer, lease = 0n): Command => ({
  put: pb.PutRequest.create({ key, value: Buffer.from(value), lease }),
});

export const ENABLE_AUTH: readonly Command[] = [
  { authUserAdd: pb.AuthUserAddRequest.create({ name: "root", hashedPassword: "aGFzaA==" }) },
  { authUserGrantRole: pb.AuthUserGrantRoleRequest.create({ user: "root", role: "root" }) },
  { authEnable: pb.AuthEnableRequest.create() },
];

/** A single member without its network. */
export class LivedMember {
  /** The keys after each revision. */
  readonly states = new Map<number, ReadonlyMap<string, Pair>>([[1, new Map()]]);
  /** The last entry after which the member had each revision. */
  readonly lastIndexes = new Map<number, number>();
  readonly #open: () => Promise<MemberData>;
  data: MemberData;

  private constructor(open: () => Promise<MemberData>, data: MemberData) {
    this.#open = open;
    this.data = data;
    this.#applyLog();
  }

  static async found(
    dataDir: string,
    flags?: Readonly<Record<string, string>>,
    storage?: Storage,
  ): Promise<LivedMember> {
    const open = () => openData(dataDir, flags, storage);
    return new LivedMember(open, await open());
  }

  #applyLog(): void {
    for (const entry of this.data.restored.entries) this.data.machine.apply(entry, () => false);
  }

  async write(...commands: readonly Command[]): Promise<void> {
    const { machine, wal } = this.data;
    for (const command of commands) {
      const index = wal.lastIndex + 1;
      const caller = machine.auth.isEnabled ? { username: "root", authRevision: machine.auth.revision } : {};
      const header = pb.RequestHeader.create({ ID: BigInt(index), ...caller });
      const data = encode(pb.InternalRaftRequest, pb.InternalRaftRequest.create({ ...command, header }));
      const entry: Entry = { type: ENTRY_NORMAL, term: 2, index, data };
      await wal.append({ entries: [entry], hardState: { term: 2, vote: 0n, commit: index - 1 }, mustSync: true });
      machine.apply(entry, () => false);
      finishCompaction(machine);
      this.lastIndexes.set(machine.mvcc.currentRevision, index);
      this.states.set(machine.mvcc.currentRevision, pairsOf(machine));
    }
  }

  /** Also moves the rows of the table from LevelDB's log into one of its files. */
  async restart(): Promise<void> {
    await this.data.backend.flush();
    await release(this.data);
    this.data = await this.#open();
  }

  /** Drops the files of the log that the store no longer needs, except the last two. */
  async cutLog(): Promise<void> {
    await this.data.backend.flush();
    await this.data.wal.cut(this.data.machine.appliedIndex, 2);
  }

  stop(): Promise<void> {
    return release(this.data);
  }
}

export interface Life {
  readonly hasLargeValues: boolean;
  readonly cutsLog: boolean;
  readonly compacts: boolean;
  readonly hasAuth: boolean;
}

/** The last entries are only in the log, as after a kill. */
export async function live(dataDir: string, seed: number, life: Life): Promise<LivedMember> {
  const random = createRandom(seed);
  const member = await LivedMember.found(dataDir);
  const steps = life.hasLargeValues ? 200 : 500;
  for (let step = 0; step < steps; step++) {
    const { machine, backend } = member.data;
    await member.write(commandOf(random, machine, life.hasLargeValues ? 2_500 : 600));
    if (life.hasAuth && step === 20) await member.write(...ENABLE_AUTH);
    if (life.compacts && step % 90 === 89) {
      await member.write({ compaction: pb.CompactionRequest.create({ revision: machine.mvcc.currentRevision - 30 }) });
      await backend.defragment({ minShare: 0.8 });
    }
    if (step === steps / 2) await member.restart();
    else if (step < steps - 10 && random.chance(0.1)) await (life.cutsLog ? member.cutLog() : backend.flush());
  }
  await member.stop();
  return member;
}

export function commandOf(random: Random, { mvcc, leases }: StateMachine, valueBytes: number): Command {
  // Some keys are written seldom, so that old rows stay current.
  const keyOf = (): string => `k${random.below(random.chance(0.2) ? 5 * KEYS : KEYS)}`;
  const lease = BigInt(1 + random.below(4));
  const putOf = () => {
    const value = Buffer.from(
      Array.from({ length: valueBytes / 2 + random.below(valueBytes) }, () => random.below(256)),
    );
    return pb.PutRequest.create({ key: keyOf(), value, lease: leases.get(lease) && random.chance(0.2) ? lease : 0n });
  };
  const deleteRange = pb.DeleteRangeRequest.create({ key: keyOf() });
  const kind = random.below(20);
  if (kind < 11) return { put: putOf() };
  if (kind < 13) return { deleteRange };
  if (kind < 14) {
    return leases.get(lease) === undefined
      ? { leaseGrant: pb.LeaseGrantRequest.create({ ID: lease, TTL: 100 }) }
      : { leaseRevoke: pb.LeaseRevokeRequest.create({ ID: lease }) };
  }
  const key = keyOf();
  const version = mvcc.get(key, mvcc.currentRevision);
  const condition =
    version !== undefined && random.chance(0.3)
      ? {
          target: pb.CompareCompareTarget.VALUE,
          targetUnion: { kind: "value", value: decodeRow(mvcc.value(version)).value } as const,
        }
      : {
          target: pb.CompareCompareTarget.MOD,
          targetUnion: { kind: "modRevision", value: version?.mod.main ?? 0 } as const,
        };
  const written = putOf();
  const success: pb.RequestOp[] = [{ request: { kind: "requestPut", value: written } }];
  if (written.key !== deleteRange.key) success.push({ request: { kind: "requestDeleteRange", value: deleteRange } });
  const failure: pb.RequestOp[] = [{ request: { kind: "requestPut", value: putOf() } }];
  return { txn: pb.TxnRequest.create({ compare: [pb.Compare.create({ key, ...condition })], success, failure }) };
}
