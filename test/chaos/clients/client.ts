import { setTimeout as sleep } from "node:timers/promises";
import { PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { UnaryRpc } from "../../../src/client/channel.ts";
import type { Call } from "../../simulator/calls.ts";
import type { Outcome, Response } from "../../simulator/history.ts";
import type { Random } from "../../simulator/random.ts";
import { outcomeOfError } from "../../simulator/wire.ts";
import { now } from "../events.ts";
import type { OtherCall, Stuck, User } from "../history.ts";
import { type Failure, type Link, NOT_SENT, type Result } from "./link.ts";
import { PASSWORD, type Site } from "./site.ts";

const TIMEOUTS_MS = [500, 1_000, 1_000, 3_000];
const LOGIN_MS = 2_000;
const PAUSE_AFTER_FAILURE_MS = 50;
export const OUTDATED_TOKEN = /invalid auth token|revision of auth store is old/;

export interface Habits {
  /** Default: "app". Ignored in a round without users. */
  readonly user?: User;
  /** The client stays with this member. Otherwise it changes members after a failure, and sometimes without one. */
  readonly link?: Link;
  readonly timeoutMs?: number;
}

interface Attempt<Response> {
  readonly link: Link;
  readonly from: number;
  readonly until: number;
  readonly result: Result<Response>;
}

/** Sends requests, each at most once, and records them with their outcomes. */
export class Client {
  readonly name: string;
  readonly site: Site;
  readonly random: Random;
  readonly #habits: Habits;
  readonly #user: User;
  link: Link;
  #count = 0;

  constructor(site: Site, name: string, habits: Habits = {}) {
    this.site = site;
    this.name = name;
    this.random = site.random.split(name);
    this.#habits = habits;
    this.#user = site.settings.withUsers ? (habits.user ?? "app") : "nobody";
    this.link = habits.link ?? this.random.pick(site.links);
  }

  moveOn(): void {
    const others = this.site.links.filter((link) => link !== this.link);
    if (this.#habits.link === undefined && others.length > 0) this.link = this.random.pick(others);
  }

  /** A value that no client has written before. */
  unique(): string {
    return `${this.name}#${++this.#count}`;
  }

  /** A put of a unique value, to be sent or to be part of a transaction. */
  putOf(key: string, lease = 0n, value = this.unique()): PutRequest {
    return PutRequest.create({ key, lease, value: Buffer.from(value, "latin1") });
  }

  async send(call: Call): Promise<Outcome> {
    const attempt = await this.#send(call.rpc, call.message);
    const outcome = this.conclude(call, attempt);
    await this.#after(attempt.result);
    return outcome;
  }

  /** Records a request that has ended. */
  conclude({ recorded: request, read }: Call, attempt: Attempt<unknown>): Outcome {
    const { result } = attempt;
    const outcome: Outcome = "response" in result ? { kind: "ok", response: read(result.response) } : failed(result);
    this.site.record({ ...this.#ended(attempt), kind: "call", user: this.#user, request, outcome });
    const { knowledge } = this.site;
    if (outcome.kind === "ok") knowledge.revision = Math.max(knowledge.revision, outcome.response.revision);
    return outcome;
  }

  /** Sends a request of another service than those of keys and leases. */
  async other<Q, A>(kind: OtherCall["kind"], subject: string, rpc: UnaryRpc<Q, A>, request: Q): Promise<Result<A>> {
    const attempt = await this.#send(rpc, request);
    const { result } = attempt;
    const outcome = "response" in result ? ({ kind: "ok" } as const) : failed(result);
    this.site.record({ ...this.#ended(attempt), kind, subject, outcome });
    await this.#after(result);
    return result;
  }

  stuck(work: Stuck["work"], from: number, text: string): void {
    this.site.record({ kind: "stuck", client: this.name, member: this.link.member, from, until: now(), work, text });
  }

  /** Connects and logs in. Returns the headers for a request, or undefined if none can be sent. */
  async prepare(link: Link): Promise<Record<string, string> | undefined> {
    if (!(await link.connected())) return undefined;
    const headers: Record<string, string> = this.random.chance(0.3) ? { hasleader: "true" } : {};
    if (this.#user === "nobody") return headers;
    const key = this.#tokenKey(link);
    const login = this.site.tokens.get(key) ?? this.#logIn(link);
    this.site.tokens.set(key, login);
    const token = await login;
    if (token !== undefined) return { ...headers, token };
    if (this.site.tokens.get(key) === login) this.forgetToken(link);
    return undefined;
  }

  forgetToken(link: Link): void {
    this.site.tokens.delete(this.#tokenKey(link));
  }

  #tokenKey(link: Link): string {
    return `${this.#user} ${link.member}`;
  }

  async #logIn(link: Link): Promise<string | undefined> {
    const from = now();
    const result = await link.call(rpcs.AuthAuthenticate, { name: this.#user, password: PASSWORD }, {}, LOGIN_MS);
    const timed = { client: this.name, member: link.member, from, until: now() };
    const outcome = "response" in result ? ({ kind: "ok" } as const) : failed(result);
    this.site.record({ ...timed, kind: "login", subject: this.#user, outcome });
    return "response" in result ? result.response.token : undefined;
  }

  async #send<Q, A>(rpc: UnaryRpc<Q, A>, request: Q): Promise<Attempt<A>> {
    const link = this.link;
    const headers = await this.prepare(link);
    const timeoutMs = this.#habits.timeoutMs ?? this.random.pick(TIMEOUTS_MS);
    const from = now();
    let result: Result<A> = NOT_SENT;
    if (headers !== undefined) {
      const isStream = rpc.path === rpcs.LeaseLeaseKeepAlive.path;
      result = await (isStream
        ? link.exchange(rpc, request, headers, timeoutMs)
        : link.call(rpc, request, headers, timeoutMs));
    }
    return { link, from, until: now(), result };
  }

  #ended({ link, from, until, result }: Attempt<unknown>) {
    if ("message" in result && OUTDATED_TOKEN.test(result.message)) this.forgetToken(link);
    return { client: this.name, member: link.member, from, until };
  }

  async #after(result: Result<unknown>): Promise<void> {
    const isTrouble = "message" in result && !/not found|duplicate key|required revision|denied/.test(result.message);
    if (isTrouble || this.random.chance(0.05)) this.moveOn();
    if (isTrouble) await sleep(PAUSE_AFTER_FAILURE_MS);
  }
}

function failed({ code, message }: Failure): Exclude<Outcome, { kind: "ok" }> {
  return outcomeOfError(code, message);
}

/** The response, if the request has succeeded. */
export function responseOf<Kind extends Response["kind"]>(
  outcome: Outcome,
  kind: Kind,
): Extract<Response, { kind: Kind }> | undefined {
  const isOk = outcome.kind === "ok" && outcome.response.kind === kind;
  return isOk ? (outcome.response as Extract<Response, { kind: Kind }>) : undefined;
}
