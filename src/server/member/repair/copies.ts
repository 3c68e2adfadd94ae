/**
 * Exchanges single revisions and log entries with the other members. It needs no leader, and works between members that are
 * damaged themselves.
 *
 * 1. A member sends `GET /quorate/copies/CLUSTER-ID/TICKET` to each peer, with a random ticket.
 * 2. The peer asks `GET /quorate/wanted/CLUSTER-ID/TICKET` at the peer URLs of the members. The owner of the ticket answers in JSON.
 * 3. The peer answers the first request with a Raft message whose entries are the copies. The index of a revision is its position
 *    in the list of wanted keys.
 *
 * So only a process at the address of a member gets data, and it needs no user.
 */
import { decode, encode } from "../../../../proto/codec.ts";
import * as raftpb from "../../../../proto/generated/raftpb.ts";
import type { Entry } from "../../../../raft/types.ts";
import type { Integrity } from "../../../../storage/backend.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { intactEntries } from "../../../../storage/wal/wal-salvage.ts";
import { hexId } from "../../../api/ids.ts";
import type { Env } from "../../../platform/env.ts";
import { type Config, requestTimeoutMs } from "../../config/config.ts";
import { answerIn, type Outcome, type Question } from "../../peer/question.ts";
import type { PeerHttpAnswer, PeerResponse } from "../../peer/transport.ts";
import type { FetchRows } from "../../recovery/heal/lost-rows.ts";
import type { FetchEntries } from "../../recovery/heal/repair.ts";

const PATH = /^(.+\/)([0-9a-f]{1,16})\/([0-9a-f]{28})$/;
/** Limits of one answer, and the number of answers at a time. */
const MAX_KEYS = 8_192;
const MAX_ROW_BYTES = 16 << 20;
const MAX_ENTRY_BYTES = 4 << 20;
const MAX_ANSWERING = 8;

/** Asks one peer. A peer of another timeline is silent. */
export type AskPeer = <Answer>(question: Question<Answer>, argument: string) => Promise<Outcome<Answer>>;

export interface CopiesDeps {
  readonly env: Pick<Env, "random">;
  readonly disk: Disk;
  readonly config: Config;
  readonly clusterId: bigint;
  readonly peers: () => readonly AskPeer[];
  /** Those of the peers that may get copies. The default is all. */
  readonly members?: () => readonly AskPeer[];
  /** Undefined if this member has no store that others may copy. */
  readonly integrity: () => Pick<Integrity, "copyOf"> | undefined;
}

type Wanted = { readonly keys: readonly string[] } | { readonly from: number; readonly to: number };

export const COPIES: Question<readonly Entry[]> = {
  method: "GET",
  path: "/quorate/copies/",
  timeoutMs: (electionMs) => requestTimeoutMs({ electionMs }),
  read: ({ body }) => decode(raftpb.Message, body).entries as readonly Entry[],
};

export const WANTED: Question<Wanted> = {
  method: "GET",
  path: "/quorate/wanted/",
  timeoutMs: COPIES.timeoutMs,
  read: parseWanted,
};

export class Copies {
  readonly #deps: CopiesDeps;
  readonly #tickets = new Map<string, Wanted>();
  #answering = 0;

  constructor(deps: CopiesDeps) {
    this.#deps = deps;
  }

  readonly fetchRows: FetchRows = async (keys) => {
    const answers = await this.#askAll({ keys });
    return answers.map((rows) => new Map(rows.map(({ index, data }) => [keys[index] ?? "", data])));
  };

  readonly fetchEntries: FetchEntries = (from, to) => this.#askAll({ from, to: Math.min(to, Number.MAX_SAFE_INTEGER) });

  async #askAll(wanted: Wanted): Promise<readonly (readonly Entry[])[]> {
    const answers = await Promise.all(this.#deps.peers().map((peer) => this.#ask(peer, wanted)));
    return answers.filter((answer) => answer !== undefined);
  }

  /** Returns undefined if the peer is down or refuses. The caller reports what it still lacks. */
  async #ask(peer: AskPeer, wanted: Wanted): Promise<readonly Entry[] | undefined> {
    const { env, clusterId } = this.#deps;
    const draws = Array.from({ length: 4 }, () => env.random(2 ** 28));
    const ticket = draws.map((draw) => draw.toString(16).padStart(7, "0")).join("");
    this.#tickets.set(ticket, wanted);
    try {
      return answerIn(await peer(COPIES, `${hexId(clusterId)}/${ticket}`));
    } finally {
      this.#tickets.delete(ticket);
    }
  }

  /** Answers a request of a peer. Returns undefined for other paths. */
  async handle(path: string): Promise<PeerHttpAnswer | undefined> {
    const [, route, cluster, ticket] = PATH.exec(path) ?? [];
    if (ticket === undefined || (route !== COPIES.path && route !== WANTED.path)) return undefined;
    if (cluster !== hexId(this.#deps.clusterId)) return { status: 412, body: "cluster ID mismatch\n" };
    if (route === WANTED.path) {
      const wanted = this.#tickets.get(ticket);
      return wanted === undefined ? NO_TICKET : { status: 200, body: JSON.stringify(wanted) };
    }
    if (this.#answering >= MAX_ANSWERING) return { status: 429, body: "too many requests for copies\n" };
    this.#answering++;
    try {
      return await this.#answer(`${cluster}/${ticket}`);
    } finally {
      this.#answering--;
    }
  }

  async #answer(argument: string): Promise<PeerHttpAnswer> {
    const { disk, config, peers, members = peers } = this.#deps;
    const asked = members().map(async (peer) => {
      const outcome = await peer(WANTED, argument);
      if (outcome.kind !== "answered") throw new Error("the member wants nothing");
      return outcome.answer;
    });
    // All members but the owner of the ticket refuse.
    const wanted = await Promise.any(asked).catch(() => undefined);
    if (wanted === undefined) return NO_TICKET;
    const entries =
      "keys" in wanted
        ? await this.#rows(wanted.keys)
        : await intactEntries(disk, config.walDir, wanted.from, wanted.to, MAX_ENTRY_BYTES);
    const body = encode(raftpb.Message, raftpb.Message.create({ entries }));
    return { status: 200, contentType: "application/protobuf", body };
  }

  async #rows(keys: readonly string[]): Promise<raftpb.Entry[]> {
    const rows: raftpb.Entry[] = [];
    for (let index = 0, bytes = 0; index < keys.length && bytes < MAX_ROW_BYTES; index++) {
      const value = await this.#deps.integrity()?.copyOf(keys[index] as string);
      // The value is a view of its whole block.
      if (value !== undefined) rows.push(raftpb.Entry.create({ index, data: Buffer.from(value) }));
      bytes += value?.length ?? 0;
    }
    return rows;
  }
}

const NO_TICKET: PeerHttpAnswer = { status: 404, body: "no member has this ticket\n" };

function parseWanted({ body }: PeerResponse): Wanted | undefined {
  if (body.length > 128 * MAX_KEYS) return undefined;
  const { keys, from, to } = JSON.parse(body.toString()) ?? {};
  if (Array.isArray(keys)) return { keys: keys.slice(0, MAX_KEYS).map(String) };
  if (Number.isSafeInteger(from) && Number.isSafeInteger(to)) return { from, to };
  return undefined;
}
