import type { CallContext } from "../../api/rpc.ts";
import { CLIENT_SEPARATOR, KEY_SEPARATOR } from "../../api/usage.ts";
import { tokenOf } from "../../member/auth/access-control.ts";
import type { Server } from "../../member/server.ts";
import { clientPath } from "./paths.ts";
import { type Row, Tally } from "./tally.ts";

const CLIENT_ROWS = 2_048;
const PREFIX_ROWS = 1_024;
/** After this many small messages in a period, the costly steps are taken only for one in SAMPLE. */
const EXACT_MESSAGES = 2_000;
const SAMPLE = 32;
/** A call of this size takes far longer than its accounting. */
const LARGE_BYTES = 16 << 10;
const MAX_TOKEN_CHARS = 1_024;

/** The usage within a few seconds. */
export class Period {
  readonly startedAt: number;
  readonly clients = new Tally(CLIENT_SEPARATOR, CLIENT_ROWS);
  readonly prefixes = new Tally(KEY_SEPARATOR, PREFIX_ROWS);
  /** By peer. Saves the check of the token and the making of the path. */
  readonly #known = new Map<string, { readonly token: string | undefined; readonly row: Row }>();
  readonly #server: Pick<Server, "access" | "state">;
  #exactLeft = EXACT_MESSAGES;

  constructor(server: Pick<Server, "access" | "state">, startedAt: number) {
    this.#server = server;
    this.startedAt = startedAt;
  }

  /** Returns for how many messages this one stands, or 0 if it is not in the sample. */
  weightOf(bytes: number): number {
    if (bytes >= LARGE_BYTES || this.#exactLeft-- > 0) return 1;
    return Math.random() * SAMPLE < 1 ? SAMPLE : 0;
  }

  knownRow(context: CallContext): Row | undefined {
    const known = this.#known.get(context.peer);
    return known?.row.isFolded === false && known.token === this.#tokenOf(context) ? known.row : undefined;
  }

  findRow(context: CallContext): Row {
    const { peer, certificateName } = context;
    const row = this.clients.rowOf(clientPath(this.#server.access.nameOf(context), peer));
    const token = this.#tokenOf(context);
    // All clients of a Unix socket have the same peer.
    if ((token?.length ?? 0) > MAX_TOKEN_CHARS || (peer === "@" && certificateName !== undefined)) return row;
    if (this.#known.size >= CLIENT_ROWS) this.#known.clear();
    this.#known.set(peer, { token, row });
    return row;
  }

  end(): void {
    this.#known.clear();
  }

  #tokenOf(context: CallContext): string | undefined {
    return this.#server.state.auth.isEnabled ? tokenOf(context) : undefined;
  }
}
