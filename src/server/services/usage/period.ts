import type { CallContext } from "../../../api/rpc.ts";
import { CLIENT_SEPARATOR, KEY_SEPARATOR } from "../../../api/usage.ts";
import { tokenOf } from "../../member/auth/access-control.ts";
import type { Server } from "../../member/server.ts";
import { clientPath } from "./paths.ts";
import { Sampler } from "./sampler.ts";
import { type Row, Tally } from "./tally.ts";

const CLIENT_ROWS = 2_048;
const PREFIX_ROWS = 1_024;
const MAX_TOKEN_CHARS = 1_024;

/** The usage within a few seconds. */
export class Period {
  readonly startedAt: number;
  readonly clients = new Tally(CLIENT_SEPARATOR, CLIENT_ROWS);
  readonly prefixes = new Tally(KEY_SEPARATOR, PREFIX_ROWS);
  readonly calls = new Sampler();
  readonly events = new Sampler();
  /** By peer. Saves the check of the token and the making of the path. */
  readonly #known = new Map<string, { readonly token: string | undefined; readonly row: Row }>();
  readonly #server: Pick<Server, "access" | "state">;
  #found = 0;

  constructor(server: Pick<Server, "access" | "state">, startedAt: number) {
    this.#server = server;
    this.startedAt = startedAt;
  }

  /** Whether the calls of further connections are only counted as a sample. */
  get isCrowded(): boolean {
    return this.#found >= CLIENT_ROWS / 2;
  }

  knownRow(context: CallContext): Row | undefined {
    const known = this.#known.get(context.peer);
    return known?.row.isFolded === false && known.token === this.#tokenOf(context) ? known.row : undefined;
  }

  findRow(context: CallContext): Row {
    this.#found++;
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
