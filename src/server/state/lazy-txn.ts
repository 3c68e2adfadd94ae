/**
 * An operation can take four bytes in an entry, and a hundred times as much as objects. So a transaction with very many of them is not
 * decoded as a whole: its nested transactions are decoded whenever they are used, one level at a time.
 */
import { Reader } from "../../../proto/codec.ts";
import {
  type InternalRaftRequest,
  readInternalRaftRequest,
  readTxnRequest,
  type TxnRequest,
} from "../../../proto/generated/etcdserverpb.ts";

/** The transactions that begin within this many messages are decoded as usual. */
const EAGER_MESSAGES = 8_192;

/** What the nested transactions of one entry share. */
interface Source {
  readonly data: Uint8Array;
  /** The level that was decoded last. */
  last?: { readonly position: number; readonly txn: TxnRequest };
}

/** Has the same results and errors as `decode`. */
export function decodeLazily(data: Uint8Array, eagerMessages = EAGER_MESSAGES): InternalRaftRequest {
  const reader = new LazyReader({ data }, eagerMessages);
  return readInternalRaftRequest(reader, reader.end);
}

class LazyReader extends Reader {
  readonly #source: Source;
  /** Undefined if the data has been checked before. */
  #eagerMessages: number | undefined;

  constructor(source: Source, eagerMessages?: number) {
    super(source.data);
    this.#source = source;
    this.#eagerMessages = eagerMessages;
  }

  override message<T>(read: (reader: Reader, end: number) => T): T {
    const isEager = this.#eagerMessages !== undefined && this.#eagerMessages-- > 0;
    if (isEager || read !== readTxnRequest) return super.message(read);
    const txn = new LazyTxn(this.#source, this.position);
    // The first reader decodes everything once, so that invalid data cannot interrupt the apply.
    if (this.#eagerMessages !== undefined) super.message(read);
    else this.position = this.limit();
    return txn as T;
  }
}

class LazyTxn implements TxnRequest {
  readonly #source: Source;
  readonly #position: number;

  constructor(source: Source, position: number) {
    this.#source = source;
    this.#position = position;
  }

  get compare(): TxnRequest["compare"] {
    return this.#decode().compare;
  }

  get success(): TxnRequest["success"] {
    return this.#decode().success;
  }

  get failure(): TxnRequest["failure"] {
    return this.#decode().failure;
  }

  #decode(): TxnRequest {
    const source = this.#source;
    if (source.last?.position !== this.#position) {
      const reader = new LazyReader(source);
      reader.position = this.#position;
      source.last = { position: this.#position, txn: readTxnRequest(reader, reader.limit()) };
    }
    return source.last.txn;
  }
}
