/**
 * Saves the data of the v2 API that reaches this member from an etcd. It is no part of the state, and an etcd loses it when it
 * receives a snapshot from Quorate. So these files may become its last copy. They are only for the operator.
 */
import type { Entry } from "../../../raft/types.ts";
import type { Disk } from "../../../storage/disk/disk.ts";
import { closing } from "../../../storage/disk/files.ts";
import type { QuietLog } from "../../platform/logging/quiet-log.ts";
import { v2KeysAfter } from "../datadir/etcd/v2-keys.ts";
import { replaceFile } from "../datadir/files/state-files.ts";
import type { SnapshotMessage } from "../peer/transport.ts";
import { decodeCommand } from "../state/entry.ts";
import type { Applied } from "../state/machine.ts";
import type { Part } from "./part.ts";

interface V2CopyDeps {
  readonly disk: Disk;
  readonly memberDir: string;
  readonly log: Pick<QuietLog, "warn">;
}

const ADVICE = "move that client to the v3 API, or return the members to etcd with quorate adopt --back";
const MAX_WAITING_CHARACTERS = 4 << 20;
/** No quota applies to the v2 API, and its clients must not fill the disk. */
const MAX_FILE_BYTES = 256 << 20;

/** Saves the v2 store of a snapshot, unless it has no keys. */
export async function saveV2Store({ snapshot }: SnapshotMessage, { disk, memberDir, log }: V2CopyDeps): Promise<void> {
  const json = Buffer.from(snapshot.data);
  if (v2KeysAfter(json.toString("utf8"), [], 0).length === 0) return;
  const file = `${memberDir}/v2-store-${snapshot.metadata.index}.json`;
  await replaceFile(disk, file, json);
  log.warn({ file, advice: ADVICE }, "a snapshot has keys of the v2 API: only members of etcd serve them");
}

/** Appends each write to a file. A write appears again if the member applies its entry again after a restart. */
export class V2Writes implements Part {
  readonly #deps: V2CopyDeps;
  readonly #path: string;
  #waiting = "";
  #saving: Promise<void> | undefined;

  constructor(deps: V2CopyDeps) {
    this.#deps = deps;
    this.#path = `${deps.memberDir}/v2-writes.jsonl`;
  }

  get holdsApply(): boolean {
    return this.#waiting.length > MAX_WAITING_CHARACTERS;
  }

  applied({ isV2Write }: Pick<Applied, "isV2Write">, { index, data }: Entry): void {
    const command = isV2Write ? decodeCommand(data) : undefined;
    if (command?.kind !== "v2") return;
    this.#deps.log.warn(
      { index, file: this.#path, advice: ADVICE },
      "skipped a write of the v2 API: only members of etcd serve it",
    );
    const { method, path, val: value } = command.request;
    this.#waiting += `${JSON.stringify({ index, method, path, value })}\n`;
    this.#saving ??= this.#saveAll();
  }

  async stop(): Promise<void> {
    await this.#saving;
  }

  async #saveAll(): Promise<void> {
    while (this.#waiting !== "") {
      const lines = Buffer.from(this.#waiting);
      this.#waiting = "";
      await this.#append(lines).catch((error: unknown) => {
        const fields = { file: this.#path, error: String(error), advice: ADVICE };
        this.#deps.log.warn(fields, "could not save a write of the v2 API");
      });
    }
    this.#saving = undefined;
  }

  async #append(lines: Buffer): Promise<void> {
    const { disk, memberDir } = this.#deps;
    await closing((await disk.open(this.#path)) ?? (await disk.create(this.#path)), async (file) => {
      const size = await file.size();
      if (size >= MAX_FILE_BYTES) throw new Error("the file has reached its limit: move it to another disk");
      await file.write(lines, size);
      await file.sync();
    });
    await disk.syncDirectory(memberDir);
  }
}
