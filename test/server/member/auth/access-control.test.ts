import { beforeEach, describe, expect, test } from "vitest";
import { AuthUserAddRequest, PutRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { limitsOf, PATIENT } from "../../../../src/api/call-limits.ts";
import type { Credentials } from "../../../../src/api/caller.ts";
import { errors } from "../../../../src/api/errors.ts";
import { createTokenSigner } from "../../../../src/platform/token-signer.ts";
import { AccessControl, type AccessControlOptions } from "../../../../src/server/member/auth/access-control.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import { AS_ROOT } from "../../../../src/server/state/auth/access.ts";
import type { Command } from "../../../../src/server/state/command.ts";
import { encodeCommand } from "../../../../src/server/state/entry.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";
import { Session } from "../../state/harness.ts";
import { track } from "../fakes.ts";
import { fakePasswords } from "./fake-passwords.ts";

const TTL_MS = 10_000;
const REQUEST_TIMEOUT_MS = 7_000;

let env: FakeEnv;
let session: Session;
let member: AccessControl;

beforeEach(async () => {
  env = new FakeEnv();
  session = await Session.open();
  for (const [name, role] of Object.entries({ root: "root", ann: "reader" })) {
    apply({ authRoleAdd: { name: role } });
    apply({ authUserAdd: AuthUserAddRequest.create({ name, hashedPassword: hashOf("secret") }) });
    apply({ authUserGrantRole: { user: name, role } });
  }
  apply({ authEnable: {} });
  member = open();
});

/** As in the log. */
function hashOf(password: string): string {
  return Buffer.from(`hash of ${password}`).toString("base64");
}

function open(options: Partial<AccessControlOptions> = {}): AccessControl {
  return new AccessControl({
    scope: new Scope(env),
    env,
    log: silent,
    machine: session.machine,
    passwords: fakePasswords,
    signer: undefined,
    tokenTtlMs: TTL_MS,
    areCertificatesUsers: false,
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
    caughtUp: () => Promise.reject(errors.timeout),
    ...options,
  });
}

/** Applies the command of root at each of the members. They share one state machine, and have their own tokens. */
function apply(command: Command, ...members: readonly AccessControl[]): unknown {
  const { revision } = session.machine.auth;
  const data = encodeCommand(command, 1n, Number.POSITIVE_INFINITY, { user: "root", revision });
  if (data === undefined) throw new Error("the command is too large");
  const applied = session.apply(data);
  for (const each of members) each.applied(applied);
  if (applied.result.kind === "error") throw applied.result.error;
  return applied.result.kind === "response" ? applied.result.response : undefined;
}

async function login(name: string, password: string, ...members: readonly AccessControl[]): Promise<string> {
  const [receiver = open()] = members;
  const steps = { readBarrier: async () => undefined, propose: async (command: Command) => apply(command, ...members) };
  return (await receiver.login({ name, password }, PATIENT, steps)).token;
}

const tokenIs = (token: string): Credentials => ({ metadata: (name) => (name === "token" ? token : undefined) });

describe("A-8: a login", () => {
  test("needs the right password of a user who has one", async () => {
    apply({ authUserAdd: AuthUserAddRequest.create({ name: "cem", options: { noPassword: true } }) });
    await expect(login("ann", "wrong", member)).rejects.toBe(errors.authFailed);
    await expect(login("nobody", "secret", member)).rejects.toBe(errors.authFailed);
    await expect(login("cem", "", member)).rejects.toBe(errors.noPasswordUser);
    expect(member.callerOf(tokenIs(await login("ann", "secret", member)))).toEqual({ user: "ann", revision: 8 });
    apply({ authDisable: {} }, member);
    await expect(login("ann", "secret", member)).rejects.toBe(errors.authNotEnabled);
  });

  test("is checked again if users changed while the password was checked", async () => {
    const results: ((isRight: boolean) => void)[] = [];
    const matches = () => new Promise<boolean>((resolve) => results.push(resolve));
    member = open({ passwords: { ...fakePasswords, matches } });
    const pending = login("ann", "secret", member);
    await env.settle();
    apply({ authUserChangePassword: { name: "ann", password: "", hashedPassword: hashOf("new") } }, member);
    results[0]?.(true);
    await env.settle();
    expect(results).toHaveLength(2);
    results[1]?.(false);
    await expect(pending).rejects.toBe(errors.authFailed);
  });
});

describe("A-5: simple tokens", () => {
  test("are valid at every member that has applied the login, and end with the index before its entry", async () => {
    const members = [open(), open()];
    const token = await login("ann", "secret", ...members);
    expect(token).toMatch(/^[A-Za-z]{16}\.\d+$/);
    expect(token.endsWith(`.${session.machine.appliedIndex - 1}`)).toBe(true);
    for (const each of members) expect(each.callerOf(tokenIs(token)).user).toBe("ann");
    // As after a restart.
    expect(() => open().callerOf(tokenIs(token))).toThrow(errors.invalidAuthToken);
  });

  test("expire when they are not used, at each member by itself", async () => {
    const [used, unused] = [open(), open()];
    const token = await login("ann", "secret", used, unused);
    for (let i = 0; i < 5; i++) {
      await env.advance(TTL_MS * 0.8);
      expect(used.callerOf(tokenIs(token)).user).toBe("ann");
    }
    expect(() => unused.callerOf(tokenIs(token))).toThrow(errors.invalidAuthToken);
    // A token ends up to a second late.
    await env.advance(TTL_MS + 1_000);
    expect(() => used.callerOf(tokenIs(token))).toThrow(errors.invalidAuthToken);
  });

  test("get the current revision with each use, so they survive changes of permissions", async () => {
    const token = await login("ann", "secret", member);
    apply({ authRoleAdd: { name: "other" } }, member);
    expect(member.callerOf(tokenIs(token))).toEqual({ user: "ann", revision: session.machine.auth.revision });
  });

  test.each([
    ["a new password", { authUserChangePassword: { name: "ann", password: "", hashedPassword: hashOf("new") } }],
    ["the end of the user", { authUserDelete: { name: "ann" } }],
  ])("A-7: %s ends the tokens of this user only", async (_, change) => {
    const tokens = [await login("ann", "secret", member), await login("ann", "secret", member)];
    const other = await login("root", "secret", member);
    apply(change, member);
    for (const token of tokens) expect(() => member.callerOf(tokenIs(token))).toThrow(errors.invalidAuthToken);
    expect(member.callerOf(tokenIs(other)).user).toBe("root");
  });

  test("end when authentication is disabled", async () => {
    const token = await login("ann", "secret", member);
    apply({ authDisable: {} }, member);
    expect(member.callerOf(tokenIs(token)).user).toBe("");
    apply({ authEnable: {} }, member);
    expect(() => member.callerOf(tokenIs(token))).toThrow(errors.invalidAuthToken);
  });
});

describe("a call with the token of a login that this member has not applied", () => {
  const callOf = (token: string, deadline?: number) => ({
    ...limitsOf(new AbortController().signal, deadline),
    ...tokenIs(token),
  });

  test("waits for that entry, and no longer", async () => {
    const { appliedIndex } = session.machine;
    const calls = [1, 2].map((ahead) => track(member.awaitLogin(callOf(`abc.${appliedIndex + ahead}`))));
    for (const stillWaiting of [
      [true, true],
      [false, true],
      [false, false],
    ]) {
      apply({ authRoleAdd: { name: `role ${stillWaiting}` } }, member);
      await env.settle();
      expect(calls.map(({ state }) => state === "waiting")).toEqual(stillWaiting);
    }
  });

  test("goes on when the member has caught up without it, as after a restore", async () => {
    member = open({ caughtUp: () => new Promise((resolve) => env.setTimer(resolve, 50)) });
    const call = track(member.awaitLogin(callOf("abc.999999")));
    await env.advance(49);
    expect(call.state).toBe("waiting");
    await env.advance(1);
    expect(call.state).toBeUndefined();
  });

  test("goes on after its deadline, after the request timeout, and when the member stops", async () => {
    const limited = track(member.awaitLogin(callOf("abc.999999", env.now() + 100)));
    const invented = track(member.awaitLogin(callOf("abc.999999")));
    await env.advance(100);
    expect([limited.state, invented.state]).toEqual([undefined, "waiting"]);
    await env.advance(REQUEST_TIMEOUT_MS);
    expect(invented.state).toBeUndefined();
    const stopped = track(member.awaitLogin(callOf("abc.999999")));
    member.stop();
    await env.settle();
    expect(stopped.state).toBeUndefined();
  });

  test("does not wait for other tokens", () => {
    const { appliedIndex } = session.machine;
    for (const token of ["", "abc", "abc.", "abc.x", `abc.${appliedIndex - 1}`]) {
      expect(member.awaitLogin(callOf(token))).toBeUndefined();
    }
    apply({ authDisable: {} }, member);
    expect(member.awaitLogin(callOf("abc.999999"))).toBeUndefined();
  });
});

describe("who makes a call", () => {
  test("A-1: the field token, or authorization with and without Bearer", async () => {
    const token = await login("ann", "secret", member);
    const userWith = (fields: Readonly<Record<string, string>>) =>
      member.callerOf({ metadata: (name) => fields[name] }).user;
    expect(userWith({ token })).toBe("ann");
    expect(userWith({ authorization: token })).toBe("ann");
    expect(userWith({ authorization: `Bearer ${token}` })).toBe("ann");
    expect(userWith({ token, authorization: "Bearer other" })).toBe("ann");
    expect(userWith({})).toBe("");
    expect(() => userWith({ token: `${token}0` })).toThrow(errors.invalidAuthToken);
  });

  test("A-2: the name in a client certificate, unless there is a token or a proxy", async () => {
    member = open({ areCertificatesUsers: true });
    const token = await login("ann", "secret", member);
    const userWith = (fields: Readonly<Record<string, string>>, certificateName?: string) =>
      member.callerOf({ metadata: (name) => fields[name], certificateName }).user;
    expect(userWith({}, "root")).toBe("root");
    expect(userWith({ token }, "root")).toBe("ann");
    expect(userWith({ "grpcgateway-accept": "*/*" }, "root")).toBe("");
    expect(member.refusal({ certificateName: "" }, AS_ROOT)).toBe(errors.userEmpty);
    expect(open().callerOf({ certificateName: "root" }).user).toBe("");
  });

  test("A-6: a signed token keeps the revision of its login, and needs no login at this member", async () => {
    const signer = createTokenSigner({
      method: "HS256",
      ttlMs: TTL_MS,
      privateKey: Buffer.from("a secret"),
      publicKey: undefined,
    });
    member = open({ signer });
    const token = await login("root", "secret", member);
    const other = open({ signer });
    const { revision } = session.machine.auth;
    expect(other.callerOf(tokenIs(token))).toEqual({ user: "root", revision });
    apply({ authRoleAdd: { name: "other" } }, member, other);
    expect(other.refusal(tokenIs(token), { kind: "read", key: "a", rangeEnd: "" })).toBe(errors.oldAuthRevision);
    expect(other.refusal(tokenIs(token), AS_ROOT)).toBeUndefined();
    const put = { put: PutRequest.create({ key: "a" }) };
    expect(other.proposerOf(put, tokenIs(token))).toBeUndefined();
    expect(() => other.answerWithoutLog(put, tokenIs(token))).toThrow(errors.oldAuthRevision);
    expect(other.proposerOf({ authUserList: {} }, tokenIs(token))).toEqual({ user: "root", revision });
    const verifier = open({ signer: { ...signer, sign: undefined } });
    await expect(login("root", "secret", verifier)).rejects.toBe(errors.verifyOnly);
    expect(verifier.callerOf(tokenIs(token)).user).toBe("root");
  });
});

test("A-9: a new password gets into the log as a hash in base64", async () => {
  expect(await open().hash("secret", PATIENT)).toBe(hashOf("secret"));
});
