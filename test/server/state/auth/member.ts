import { type AuthenticateResponse, PutRequest, type WatchResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { ENTRY_NORMAL } from "../../../../raft/types.ts";
import { PATIENT } from "../../../../src/api/call-limits.ts";
import type { Caller } from "../../../../src/api/caller.ts";
import { ApiError, errors } from "../../../../src/api/errors.ts";
import type { AnyHandler, CallContext } from "../../../../src/api/rpc.ts";
import { promised, type Waiter } from "../../../../src/api/waiter.ts";
import type { TokenSigner } from "../../../../src/platform/token-signer.ts";
import { DEFAULT_LIMITS } from "../../../../src/server/config/limits.ts";
import { AccessControl } from "../../../../src/server/member/auth/access-control.ts";
import { ClientWrites } from "../../../../src/server/member/client-writes.ts";
import type { Server } from "../../../../src/server/member/server.ts";
import type { Upkeep } from "../../../../src/server/member/upkeep/upkeep.ts";
import { watchLimits } from "../../../../src/server/member/watch-limits.ts";
import { Watches } from "../../../../src/server/member/watches.ts";
import type { Replicator } from "../../../../src/server/replication/replicator.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import { clientServices } from "../../../../src/server/services/client-services.ts";
import type { Command } from "../../../../src/server/state/command.ts";
import { encodeCommand } from "../../../../src/server/state/entry.ts";
import type { Applied, StateMachine } from "../../../../src/server/state/machine.ts";
import { answerOf } from "../../../support/answer-of.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent as log } from "../../../support/silent-logger.ts";
import { atOnce } from "../../../support/slices.ts";
import { fakePasswords } from "../../member/auth/fake-passwords.ts";
import { FakeServer } from "../../services/fake-server.ts";
import { FakeCall } from "../../services/stream-harness.ts";
import { callOf, PASSWORD } from "./messages.ts";
import type { Change, Credentials, Keys, LeaseKeys, Request } from "./rules.ts";

/** Instead of a signature, for speed. */
const signer: TokenSigner = {
  sign: ({ username, revision }) => `${username}/${revision}`,
  verify(token) {
    const [username, revision] = token.split("/");
    return username === undefined || revision === undefined ? undefined : { username, revision: Number(revision) };
  },
};

/** Microtasks until a stream answers. */
const MAX_TURNS = 100;
const SETTLED_TURNS = 3;

export type WatchCall = FakeCall<unknown, WatchResponse>;

/**
 * The services, the access control and the state machine of a member. Only the log is missing: a command is applied as soon
 * as it is submitted.
 */
export class Member {
  readonly #machine: StateMachine;
  readonly #handlers: ReadonlyMap<string, AnyHandler>;
  readonly #access: AccessControl;
  readonly #watches: Watches;
  #requestId = 0n;
  /** Is applied before the next command that a client submits. */
  #overtaking: Change | undefined;

  private constructor(fake: FakeServer, areTokensSigned: boolean) {
    const env = new FakeEnv();
    const { machine } = fake.session;
    this.#machine = machine;
    this.#access = new AccessControl({
      scope: new Scope(env),
      env,
      log,
      machine,
      passwords: fakePasswords,
      signer: areTokensSigned ? signer : undefined,
      tokenTtlMs: 300_000,
      areCertificatesUsers: true,
      requestTimeoutMs: 7_000,
      caughtUp: async () => undefined,
    });
    const onFatal = (error: unknown): never => {
      throw error;
    };
    this.#watches = new Watches({
      scope: new Scope(env),
      env,
      mvcc: machine.mvcc,
      limits: watchLimits(DEFAULT_LIMITS, 1_572_864),
      onFatal,
    });
    const handlers = clientServices(this.#server(fake.server, env), {
      env,
      heartbeatMs: 100,
      electionMs: 1_000,
      progressNotifyMs: 600_000,
      minTtlSeconds: 2,
      requestTimeoutMs: 7_000,
      maxTxnOps: 128,
      slowestClient: { bytes: 1, waitMs: 1_000 },
      stopping: new AbortController().signal,
    });
    this.#handlers = new Map(handlers.map((handler) => [handler.rpc.path, handler]));
  }

  static async open(areTokensSigned: boolean): Promise<Member> {
    const done = async () => [];
    const fake = await FakeServer.open({
      add: async () => ({ header: undefined, member: undefined, members: [] }),
      remove: done,
      update: done,
      promote: done,
    });
    return new Member(fake, areTokensSigned);
  }

  /** Adds what the access control needs to a server that knows no users. */
  #server(base: Server, env: FakeEnv): Server {
    const { leases } = this.#machine;
    const replicator = {
      machine: this.#machine,
      clusterId: base.clusterId,
      memberId: base.memberId,
      config: { maxRequestBytes: 1 << 20, limits: { pendingProposalBytes: 1 << 20 } },
      reads: { barrier: async () => undefined },
      proposals: {
        propose: (command: Command, _call: unknown, waiter: Waiter<Applied>, _term: number, caller: Caller) =>
          waiter.succeed(this.#submit(command, caller)),
      },
    };
    const upkeep = { hasRoom: () => true, memory: { hasRoom: true }, acceptance: () => undefined };
    const writes = new ClientWrites(
      env,
      log,
      replicator as unknown as Replicator,
      this.#access,
      upkeep as unknown as Upkeep,
    );
    return {
      ...base,
      access: this.#access,
      watch: this.#watches.hub,
      header: (revision) => writes.header(revision),
      submit: writes.submit,
      propose: (command, call) => promised((waiter) => writes.submit(command, call, waiter)),
      leaseIds: () => atOnce(leases.ids()),
      leaseKeepAlive: (_id, _call, waiter) => waiter.succeed(60),
      leaseTimeToLive: async (id, withKeys) => {
        const lease = leases.get(id);
        return lease && { remainingSeconds: 60, grantedSeconds: 60, keys: withKeys ? [...lease.keys] : [] };
      },
      openDatabase: () => Promise.reject(errors.stopped),
    };
  }

  get leases(): LeaseKeys {
    const { leases } = this.#machine;
    return new Map(leases.ids().map((id) => [Number(id), [...(leases.get(id)?.keys ?? [])]]));
  }

  /** Puts a key with the lease, and grants the lease if it does not exist. */
  attach(lease: number, key: string): void {
    const ID = BigInt(lease);
    if (this.#machine.leases.get(ID) === undefined) this.#apply({ leaseGrant: { ID, TTL: 60 } });
    this.#apply({ put: PutRequest.create({ key, lease: ID }) });
  }

  /** Resolves when running watches have sent what they had to. */
  async settle(): Promise<void> {
    for (let turns = 0; turns < SETTLED_TURNS; turns++) await Promise.resolve();
  }

  /** Returns the token. */
  async login(user: string): Promise<string> {
    const handler = this.#handlerOf(rpcs.AuthAuthenticate.path);
    if (handler.kind !== "unary") throw new Error("Authenticate is not unary");
    const request = { name: user, password: PASSWORD };
    const { token } = (await answerOf(handler, request, contextOf({ kind: "none" }))) as AuthenticateResponse;
    return token;
  }

  /**
   * Returns the error, or undefined if the request was carried out. `overtaking` is applied between the check by the member
   * that received the request and the command. A request that needs no command leaves it.
   */
  async ask(
    request: Request,
    credentials: Credentials,
    overtaking?: Change,
  ): Promise<{ readonly error: string | undefined; readonly wasOvertaken: boolean }> {
    const { rpc, request: message } = callOf(request);
    const handler = this.#handlerOf(rpc.path);
    this.#overtaking = overtaking;
    const error =
      handler.kind === "unary"
        ? await askUnary(handler, message, credentials)
        : await askStream(handler, message, credentials);
    const wasOvertaken = overtaking !== undefined && this.#overtaking === undefined;
    this.#overtaking = undefined;
    return { error, wasOvertaken };
  }

  /** Returns the watch, or the reason why there is none. */
  async watch(watched: Keys, credentials: Credentials): Promise<WatchCall | string> {
    const { rpc, request } = callOf({ kind: "watch", ...watched });
    const call: WatchCall = new FakeCall([this.#handlerOf(rpc.path)], rpc.path, contextOf(credentials));
    call.send(request);
    await Promise.resolve();
    const [response] = call.received;
    if (response === undefined) throw new Error("the watch got no answer");
    if (!response.canceled) return call;
    call.cancel();
    return response.cancelReason.replace(/^rpc error: code = \w+ desc = /, "");
  }

  #handlerOf(path: string): AnyHandler {
    const handler = this.#handlers.get(path);
    if (handler === undefined) throw new Error(`no handler for ${path}`);
    return handler;
  }

  #submit(command: Command, caller: Caller): Applied {
    const change = this.#overtaking;
    this.#overtaking = undefined;
    if (change !== undefined) {
      const { rpc, request } = callOf({ kind: "change", change });
      const { result } = this.#apply({ [`auth${rpc.method}`]: request });
      if (result.kind === "error") throw new Error(`${JSON.stringify(change)}: ${result.error.message}`);
    }
    return this.#apply(command, caller);
  }

  #apply(command: Command, caller: Caller = { user: "root", revision: this.#machine.auth.revision }): Applied {
    const data = encodeCommand(command, ++this.#requestId, Number.POSITIVE_INFINITY, caller);
    if (data === undefined) throw new Error("the command is too large");
    const index = this.#machine.appliedIndex + 1;
    const applied = this.#machine.apply({ type: ENTRY_NORMAL, term: 2, index, data }, () => true);
    this.#access.applied(applied);
    this.#watches.applied(applied);
    return applied;
  }
}

type HandlerOf<Kind> = Extract<AnyHandler, { kind: Kind }>;

async function askUnary(
  handler: HandlerOf<"unary">,
  message: unknown,
  credentials: Credentials,
): Promise<string | undefined> {
  try {
    await answerOf(handler, message, contextOf(credentials));
    return undefined;
  } catch (error) {
    if (error instanceof ApiError) return error.message;
    throw error;
  }
}

/** Sends one message and waits for the response. */
async function askStream(
  handler: HandlerOf<"stream">,
  message: unknown,
  credentials: Credentials,
): Promise<string | undefined> {
  const call = new FakeCall<unknown, unknown>([handler], handler.rpc.path, contextOf(credentials));
  if (call.ended === undefined) call.send(message);
  for (let turns = 0; call.received.length === 0 && call.ended === undefined; turns++) {
    if (turns === MAX_TURNS) throw new Error(`${handler.rpc.path} did not answer`);
    await Promise.resolve();
  }
  call.cancel();
  return call.ended instanceof ApiError ? call.ended.message : undefined;
}

function contextOf(credentials: Credentials): CallContext {
  const token = credentials.kind === "token" ? credentials.token : undefined;
  return {
    aborted: false,
    get signal() {
      return PATIENT.signal;
    },
    deadline: undefined,
    metadata: (name) => (name === "token" ? token : undefined),
    certificateName: credentials.kind === "certificate" ? credentials.name : undefined,
    peer: "127.0.0.1:1",
  };
}
