import { decode } from "../../../proto/codec.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { isUnchanged } from "../conditions.ts";
import type { KeyContext } from "../key-context.ts";
import { type Key, keyText, wireKey } from "../key-range.ts";
import { put } from "../operations.ts";
import { Transaction } from "../transaction.ts";
import { bytes } from "../value-codec.ts";
import { warnOnce } from "../warn-once.ts";

interface Content {
  readonly value: Uint8Array;
  readonly lease: bigint;
}

const isSame = (a: Content, b: Content): boolean => a.lease === b.lease && Buffer.compare(a.value, b.value) === 0;

/** Writes the key of a registration, unless another client has overwritten it. */
export class RegisteredKey {
  readonly #context: KeyContext<Uint8Array>;
  readonly #key: Key;
  /** The last confirmed write, and the later ones whose outcome is unknown. */
  #sent: Content[] = [];
  /** The revision of the last confirmed write. */
  #writtenAt: number | undefined;

  constructor(context: KeyContext<unknown>, key: Key) {
    this.#context = { ...context, codec: bytes };
    this.#key = key;
  }

  /** `isOwn` is false if the key belongs to another client. The key exists at `revision`. */
  async write(content: Content, signal: AbortSignal): Promise<{ readonly isOwn: boolean; readonly revision: number }> {
    for (;;) {
      const { stored, revision } = await this.#read(signal);
      if (stored !== undefined) {
        if (isSame(stored, content)) return this.#confirm(content, stored.modRevision, revision);
        if (!this.#mayReplace(stored)) return { isOwn: false, revision };
      }
      this.#sent.push(content);
      // The condition also keeps a delayed request from undoing a later write.
      const conditions = [isUnchanged(this.#key, stored?.modRevision ?? 0)];
      const onSuccess = [put(this.#key, content.value, { lease: content.lease })];
      const transaction = new Transaction(this.#context, { conditions, onSuccess, onFailure: [] });
      const outcome = await transaction.commit({ signal, repeat: true });
      if (!outcome.succeeded) continue;
      if (this.#writtenAt === undefined && stored?.lease === 0n) this.#warnOfTakeover();
      return this.#confirm(content, outcome.revision, outcome.revision);
    }
  }

  /** Whether the key is missing, or a restore has brought back an earlier value. */
  async isLost(signal: AbortSignal): Promise<boolean> {
    const { stored } = await this.#read(signal, true);
    return stored === undefined || this.#isOlder(stored);
  }

  /** The first write replaces any value, because a restarted program finds the key of its former process. */
  #mayReplace(stored: KeyValue): boolean {
    return this.#writtenAt === undefined || this.#isOlder(stored) || this.#sent.some((own) => isSame(own, stored));
  }

  #isOlder({ modRevision }: KeyValue): boolean {
    return modRevision < (this.#writtenAt ?? 0);
  }

  #confirm(content: Content, writtenAt: number, revision: number): { isOwn: true; revision: number } {
    this.#sent = [content];
    this.#writtenAt = writtenAt;
    return { isOwn: true, revision };
  }

  async #read(signal: AbortSignal, keysOnly = false): Promise<{ stored: KeyValue | undefined; revision: number }> {
    const request = { key: this.#context.prefix.key(this.#key), keysOnly };
    const { kvs, header } = await this.#context.connection.call(rpcs.KVRange, request, { signal, isRepeatable: true });
    return { stored: kvs[0] && decode(KeyValue, kvs[0]), revision: header?.revision ?? 0 };
  }

  #warnOfTakeover(): void {
    warnOnce(
      `register() has replaced the key ${JSON.stringify(keyText(wireKey(this.#key)))}, which had no lease`,
      "Keep a value that must outlast a restart in another key.",
      "QUORATE_KEY_REPLACED",
    );
  }
}
