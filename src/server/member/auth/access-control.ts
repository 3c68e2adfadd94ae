import type {
  AuthenticateRequest,
  AuthenticateResponse,
  TxnResponse,
} from "../../../../proto/generated/etcdserverpb.ts";
import { type CallLimits, withLimits } from "../../../api/call-limits.ts";
import { ANONYMOUS, type Caller, type Credentials } from "../../../api/caller.ts";
import { type ApiError, errors, NotReady } from "../../../api/errors.ts";
import type { Env } from "../../../platform/env.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { TokenSigner } from "../../../platform/token-signer.ts";
import type { Part } from "../../replication/part.ts";
import type { Scope } from "../../replication/scope.ts";
import { type Access, AS_ROOT } from "../../state/auth/access.ts";
import type { Command } from "../../state/command.ts";
import type { Applied, StateMachine } from "../../state/machine.ts";
import type { Passwords } from "./passwords.ts";
import { SimpleTokens } from "./simple-tokens.ts";
import { needsLogin, refusalOf, responseWithoutKeys } from "./without-login.ts";

export interface AccessControlOptions {
  readonly env: Env;
  readonly scope: Scope;
  /** Simple tokens expire by this clock. The default is `env`. */
  readonly clock?: Env;
  readonly log: Logger;
  readonly machine: StateMachine;
  readonly passwords: Passwords;
  /** Undefined for simple tokens. */
  readonly signer?: TokenSigner | undefined;
  readonly rootSetup?: { readonly isPending: boolean } | undefined;
  /** The heap limit of this process, which bounds the number of simple tokens. */
  readonly heapBytes?: number;
  readonly tokenTtlMs: number;
  /** Whether the common name of a client certificate is a user name. */
  readonly areCertificatesUsers: boolean;
  readonly requestTimeoutMs: number;
  /** Resolves when this member has applied all that was committed before the call. */
  readonly caughtUp: () => Promise<void>;
}

export interface LoginSteps {
  readonly readBarrier: () => Promise<void>;
  readonly propose: (command: Command) => Promise<unknown>;
}

interface WaitingCall {
  readonly index: number;
  readonly resolve: () => void;
}

/** A simple token ends with the index of the log entry before the one that created it. */
const SIMPLE_TOKEN = /^[^.]*\.(\d{1,15})$/;
const LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const PREFIX_LETTERS = 16;

/** Finds out who makes a call, and checks what the caller may do. Reports each denial to the listener of the call. */
export class AccessControl implements Part {
  readonly #options: AccessControlOptions;
  readonly #tokens: SimpleTokens;
  /** Those of `loginLocally`. */
  readonly #localTokens: SimpleTokens;
  /** Calls with a token whose login this member has not applied yet. */
  readonly #waiting = new Set<WaitingCall>();
  /** Not above the lowest index in `#waiting`, so that calls with invented tokens cost nothing per entry. */
  #firstAwaited = Number.POSITIVE_INFINITY;

  constructor(options: AccessControlOptions) {
    this.#options = options;
    this.#localTokens = new SimpleTokens(options.scope, options.tokenTtlMs, options.heapBytes);
    this.#tokens = new SimpleTokens(options.scope.child(options.clock), options.tokenTtlMs, options.heapBytes);
  }

  applied({ index, auth }: Applied): void {
    if (auth?.kind === "loggedIn" && auth.token !== "") this.#tokens.add(auth.token, auth.user);
    else if (auth?.kind === "signedOut") this.#tokens.removeUser(auth.user);
    else if (auth?.kind === "disabled") this.#tokens.clear();
    if (index >= this.#firstAwaited) this.#wake(index);
  }

  #wake(appliedIndex: number): void {
    this.#firstAwaited = Number.POSITIVE_INFINITY;
    for (const { index, resolve } of this.#waiting) {
      if (index <= appliedIndex) resolve();
      else this.#firstAwaited = Math.min(this.#firstAwaited, index);
    }
  }

  stop(): void {
    this.#localTokens.clear();
    this.#tokens.clear();
    for (const { resolve } of this.#waiting) resolve();
  }

  /** Throws an ApiError if the caller may not do this. */
  check(credentials: Credentials, access: Access): void {
    const refusal = this.refusal(credentials, access);
    if (refusal !== undefined) throw refusal;
  }

  /** Returns why the caller may not do this, or undefined if it is allowed. Throws if the token is not valid. */
  refusal(credentials: Credentials, access: Access): ApiError | undefined {
    const { machine, rootSetup } = this.#options;
    if (machine.auth.isEnabled) {
      const refusal = machine.auth.refusal(this.#validCallerOf(credentials), access);
      return refusal && denial(credentials, refusal);
    }
    // A starting member answers a few requests, such as Status. Clients repeat them after this error.
    return rootSetup?.isPending ? new NotReady(errors.noLeader.code, errors.noLeader.message) : undefined;
  }

  /**
   * Returns the caller in whose name the command gets into the log. Returns undefined if the command needs a login that the
   * caller lacks. Throws an ApiError if the token is not valid.
   */
  proposerOf(command: Command, credentials: Credentials): Caller | undefined {
    const { auth } = this.#options.machine;
    // A login has no user yet, and is proposed only after its password was checked.
    if (!auth.isEnabled || command.authenticate !== undefined) return ANONYMOUS;
    const caller = this.#validCallerOf(credentials);
    return caller.revision < auth.revision && needsLogin(caller, command) ? undefined : caller;
  }

  /** For a command that has no proposer. Throws the ApiError, or returns the response, that the state machine would give. */
  answerWithoutLog(command: Command, credentials: Credentials): TxnResponse {
    const response = command.txn && responseWithoutKeys(command.txn);
    if (response === undefined) throw denial(credentials, refusalOf(this.#validCallerOf(credentials), command));
    return response;
  }

  /** Throws an ApiError if the token is not valid. Does not report that as a denial. */
  callerOf(credentials: Credentials): Caller {
    const caller = this.#find(credentials);
    if (caller === undefined) throw errors.invalidAuthToken;
    return caller;
  }

  #validCallerOf(credentials: Credentials): Caller {
    const caller = this.#find(credentials);
    if (caller === undefined) throw denial(credentials, errors.invalidAuthToken);
    return caller;
  }

  /** Returns undefined if the token is not valid. A token takes precedence over a certificate. */
  #find(credentials: Credentials): Caller | undefined {
    const { machine, signer, areCertificatesUsers } = this.#options;
    const { isEnabled, revision } = machine.auth;
    if (!isEnabled) return ANONYMOUS;
    const token = tokenOf(credentials);
    if (token === undefined) {
      const { certificateName: user } = credentials;
      return areCertificatesUsers && user !== undefined && !isProxied(credentials) ? { user, revision } : ANONYMOUS;
    }
    const caller = signer === undefined ? this.#simple(token, revision) : signed(signer, token);
    if (caller !== undefined) return caller;
    const user = this.#localTokens.userOf(token);
    return user === undefined ? undefined : { user, revision };
  }

  /** The name under which a client is queued and counted: its user, or else that of its certificate, or else "". */
  nameOf(credentials: Credentials): string {
    return this.#find(credentials)?.user || (credentials.certificateName ?? "");
  }

  #simple(token: string, revision: number): Caller | undefined {
    const user = this.#tokens.userOf(token);
    return user === undefined ? undefined : { user, revision };
  }

  /**
   * A client can log in at one member and use the token at another, which has not applied the login yet. Returns a promise
   * that resolves when it has, when it has caught up without that login, or after the request timeout. A token from before a
   * restore can name an index that the log does not reach for a long time. Returns undefined if the call need not wait.
   */
  awaitLogin(call: CallLimits & Credentials): Promise<void> | undefined {
    const { env, requestTimeoutMs, caughtUp } = this.#options;
    const index = this.#missingLogin(call);
    if (index === undefined) return undefined;
    const waiting = { index, resolve: (): void => undefined };
    const login = new Promise<void>((resolve) => {
      waiting.resolve = resolve;
    });
    this.#waiting.add(waiting);
    // After a failure, the login may still arrive until the deadline.
    caughtUp().then(waiting.resolve, () => undefined);
    this.#firstAwaited = Math.min(this.#firstAwaited, index);
    const deadline = Math.min(env.now() + requestTimeoutMs, call.deadline ?? Number.POSITIVE_INFINITY);
    return withLimits(env, login, { aborted: call.aborted, signal: call.signal, deadline })
      .catch(() => undefined)
      .finally(() => this.#waiting.delete(waiting));
  }

  /** Whether `awaitLogin` would wait. */
  lacksLogin(call: Credentials): boolean {
    return this.#missingLogin(call) !== undefined;
  }

  /** The index of the entry that has created the caller's token, if this member has not applied it. */
  #missingLogin(call: Credentials): number | undefined {
    const { machine, signer } = this.#options;
    if (!machine.auth.isEnabled || signer !== undefined) return undefined;
    const token = tokenOf(call);
    if (token === undefined || this.#tokens.has(token)) return undefined;
    const index = Number(SIMPLE_TOKEN.exec(token)?.[1] ?? -1) + 1;
    return index > machine.appliedIndex ? index : undefined;
  }

  /** Checks the password and creates a token. The password does not get into the log. */
  async login(
    { name, password }: AuthenticateRequest,
    call: CallLimits & Credentials,
    steps: LoginSteps,
  ): Promise<AuthenticateResponse> {
    const { machine, signer } = this.#options;
    await steps.readBarrier();
    for (;;) {
      const { revision } = machine.auth;
      await this.#checkPassword(name, password, call);
      const simpleToken = signer === undefined ? this.#newPrefix() : "";
      const command = { authenticate: { name, password: "", simpleToken } };
      const response = (await steps.propose(command).catch((error: unknown) => {
        // The user may have been deleted meanwhile.
        throw error === errors.authFailed ? denial(call, errors.authFailed) : error;
      })) as AuthenticateResponse;
      // The password may have changed while it was checked.
      if (machine.auth.revision === revision)
        return signer === undefined ? response : sign(signer, response, name, revision);
    }
  }

  /**
   * Returns a token without the log, for the backup of a member that has withdrawn. The password may have changed since then,
   * so no other member accepts the token. Users without the role root must log in at another member.
   */
  async loginLocally(
    { name, password }: AuthenticateRequest,
    call: CallLimits & Credentials,
    refusal: ApiError,
  ): Promise<string> {
    const { auth } = this.#options.machine;
    if (auth.isEnabled && auth.refusal({ user: name, revision: auth.revision }, AS_ROOT) !== undefined) {
      throw denial(call, refusal);
    }
    await this.#checkPassword(name, password, call);
    const token = `${this.#newPrefix()}.0`;
    this.#localTokens.add(token, name);
    return token;
  }

  async #checkPassword(name: string, password: string, call: CallLimits & Credentials): Promise<void> {
    const { machine, passwords, log } = this.#options;
    const { auth } = machine;
    if (!auth.isEnabled) throw errors.authNotEnabled;
    const user = auth.user(name);
    if (user === undefined) throw denial(call, errors.authFailed);
    if (user.options?.noPassword === true) throw denial(call, errors.noPasswordUser);
    if (await passwords.matches(password, Buffer.from(user.password).toString("latin1"), call)) return;
    log.warn({ user: name }, "invalid authentication was requested");
    throw denial(call, errors.authFailed);
  }

  #newPrefix(): string {
    const { env } = this.#options;
    return Array.from({ length: PREFIX_LETTERS }, () => LETTERS[env.random(LETTERS.length)]).join("");
  }

  /** Returns the bcrypt hash in base64, as it gets into the log. */
  async hash(password: string, call: CallLimits): Promise<string> {
    return Buffer.from(await this.#options.passwords.hash(password, call), "latin1").toString("base64");
  }
}

/** Reports the denial, and returns its error. */
function denial({ denialListener }: Credentials, error: ApiError): ApiError {
  denialListener?.denied(error);
  return error;
}

function signed(signer: TokenSigner, token: string): Caller | undefined {
  const claims = signer.verify(token);
  return claims && { user: claims.username, revision: claims.revision };
}

function sign(
  { sign }: TokenSigner,
  response: AuthenticateResponse,
  username: string,
  revision: number,
): AuthenticateResponse {
  if (sign === undefined) throw errors.verifyOnly;
  return { ...response, token: sign({ username, revision }) };
}

/** etcd's clients send the field `token`. Others send the usual header of HTTP. */
export function tokenOf(credentials: Credentials): string | undefined {
  return credentials.metadata?.("token") ?? credentials.metadata?.("authorization")?.replace(/^Bearer /, "");
}

/** An HTTP proxy in front of gRPC uses its own certificate, which does not belong to the client. */
function isProxied(credentials: Credentials): boolean {
  return credentials.metadata?.("grpcgateway-accept") !== undefined;
}
