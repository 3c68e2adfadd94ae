/**
 * `POST /quorate/join` on the peer port. Both bodies are 64 hexadecimal digits of an HMAC-SHA256, followed by JSON. Its key is the join
 * token, which is never sent. The HMAC of a reply also covers that of its request, which has a random nonce, so a reply is fresh.
 */

import { createHmac, timingSafeEqual } from "node:crypto";
import * as v from "valibot";
import type { Env } from "../../../platform/env.ts";
import { parseAddress } from "../../../platform/network/address.ts";
import { stateInResponse } from "../../datadir/start/join.ts";
import { JOIN_PATH } from "../../peer/timeline-claim.ts";
import { PeerCallError, type PeerHttpAnswer, type PeerResponse } from "../../peer/transport.ts";
import type { Source } from "../../recovery/source.ts";
import { sourceAt } from "../../recovery/survey.ts";
import type { Host } from "../host.ts";
import { ASK_MS, MAX_URLS } from "../survey.ts";
import {
  type Answers,
  type JoinReply,
  type JoinRequest,
  joinReplySchema,
  joinRequestSchema,
  NoReply,
  type Presence,
} from "./messages.ts";
import { fromWire, toWire } from "./wire.ts";

const MAC_LENGTH = 64;
const MAX_BODY_BYTES = 64 << 10;
const OTHER_TOKEN = "has another --join-token-file";
const TOO_LARGE = `accepts no request above ${MAX_BODY_BYTES} bytes`;
const STATUS_TEXTS: Readonly<Record<number, string>> = {
  401: OTHER_TOKEN,
  404: "runs without --join, or is no peer URL",
  413: TOO_LARGE,
  503: "is starting",
};

export function drawId(env: Pick<Env, "random">): string {
  return Array.from({ length: 3 }, () => env.random(2 ** 32).toString(16)).join("-");
}

export class Channel {
  readonly #host: Pick<Host, "env" | "askPeer" | "joinToken">;
  readonly #own: () => Presence | undefined;

  constructor(host: Pick<Host, "env" | "askPeer" | "joinToken">, own: () => Presence | undefined) {
    this.#host = host;
    this.#own = own;
  }

  async ask(url: string, request: JoinRequest = {}, timeoutMs = ASK_MS.other): Promise<JoinReply | NoReply> {
    if (parseAddress(url) === undefined) return new NoReply("unusable", "is not a peer URL");
    const sent = this.#seal("request", { ...request, from: this.#own(), nonce: drawId(this.#host.env) });
    let response: PeerResponse;
    try {
      response = await this.#host.askPeer(url, JOIN_PATH, timeoutMs, sent);
    } catch (error) {
      if (error instanceof PeerCallError)
        return new NoReply("silent", `does not answer (${error.message})`, error.connected);
      throw error;
    }
    const reply = response.status === 200 ? this.#open(macOf(sent), response.body) : undefined;
    if (v.is(joinReplySchema, reply)) return reply;
    if (stateInResponse(response) === "withdrawn") return new NoReply("withdrawn", "has withdrawn");
    const { status } = response;
    return new NoReply("unusable", STATUS_TEXTS[status] ?? `does not answer like a member (status ${status})`);
  }

  /** What the process there has. It needs no token. */
  describe(url: string, timeoutMs: number): Promise<Source | undefined> {
    return sourceAt(url, timeoutMs, this.#host);
  }

  async survey(urls: Iterable<string>, timeoutMs = ASK_MS.other): Promise<Answers> {
    const asked = [...new Set(urls)].slice(0, MAX_URLS).map(async (url) => {
      const reply = await this.ask(url, {}, timeoutMs);
      return [url, reply instanceof NoReply ? reply : reply.from] as const;
    });
    return new Map(await Promise.all(asked));
  }

  /** Also asks the members that the answers name. */
  async surveyAll(urls: readonly string[], timeoutMs = ASK_MS.other): Promise<Answers> {
    const first = await this.survey(urls, timeoutMs);
    const named = [...first.values()].flatMap((answer) =>
      answer instanceof NoReply ? [] : (answer.heardOf ?? memberUrlsOf(answer)),
    );
    const further = named.filter((url) => !first.has(url));
    return new Map([...first, ...(await this.survey(further, timeoutMs))]);
  }

  async answer(
    body: Buffer,
    reply: (request: JoinRequest) => Promise<JoinReply>,
    onDenied?: (reason: string) => void,
  ): Promise<PeerHttpAnswer> {
    if (body.length > MAX_BODY_BYTES) return { status: 413, body: `this member ${TOO_LARGE}\n` };
    const request = this.#open("request", body);
    if (request === undefined) {
      onDenied?.(`the sender ${OTHER_TOKEN}`);
      return { status: 401, body: `this member ${OTHER_TOKEN}\n` };
    }
    if (!v.is(joinRequestSchema, request)) return { status: 400, body: "invalid request\n" };
    return { status: 200, body: this.#seal(macOf(body), await reply(request)) };
  }

  #mac(context: string, json: Buffer): Buffer {
    const hmac = createHmac("sha256", this.#host.joinToken ?? "");
    return Buffer.from(hmac.update(`${context}\n`).update(json).digest("hex"));
  }

  #seal(context: string, message: object): Buffer {
    const json = toWire(message);
    return Buffer.concat([this.#mac(context, json), json]);
  }

  /** Returns undefined if the HMAC is wrong, and null if the rest is not JSON. */
  #open(context: string, body: Buffer): unknown {
    if (body.length < MAC_LENGTH || body.length > MAX_BODY_BYTES) return undefined;
    const json = body.subarray(MAC_LENGTH);
    if (!timingSafeEqual(body.subarray(0, MAC_LENGTH), this.#mac(context, json))) return undefined;
    try {
      return fromWire(json);
    } catch {
      return null;
    }
  }
}

export function memberUrlsOf({ view }: Presence): string[] {
  return view?.records.flatMap(({ urls }) => urls) ?? [];
}

const macOf = (body: Buffer): string => body.toString("latin1", 0, MAC_LENGTH);
