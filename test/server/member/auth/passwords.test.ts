import { once } from "node:events";
import type { Worker } from "node:worker_threads";
import { beforeEach, describe, expect, test } from "vitest";
import { errors } from "../../../../src/api/errors.ts";
import type { PasswordTask } from "../../../../src/server/member/auth/password-thread.ts";
import {
  createPasswords,
  MAX_WAITING,
  type Passwords,
  type PasswordThread,
} from "../../../../src/server/member/auth/passwords.ts";

const patient = { aborted: false };

/** Ends its task when the test says so. */
class FakeThread implements PasswordThread {
  task: PasswordTask | undefined;
  #end: (result: string | boolean | Error) => void = () => undefined;

  run(task: PasswordTask): Promise<string | boolean> {
    if (this.task !== undefined) throw new Error("a thread runs one task at a time");
    this.task = task;
    return new Promise((resolve, reject) => {
      this.#end = (result) => (result instanceof Error ? reject(result) : resolve(result));
    });
  }

  close = async (): Promise<void> => undefined;

  async end(result: string | boolean | Error = true): Promise<void> {
    this.task = undefined;
    this.#end(result);
    await settle();
  }
}

const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

let thread: FakeThread;
let passwords: Passwords;

beforeEach(() => {
  thread = new FakeThread();
  passwords = createPasswords(10, [thread]);
});

describe("logins", () => {
  test("run one after the other, also after an error", async () => {
    const [first, second, third] = ["1", "2", "3"].map((password) => passwords.matches(password, "hash", patient));
    expect(thread.task).toEqual({ kind: "compare", password: "1", hash: "hash" });
    await thread.end(false);
    expect(await first).toBe(false);
    expect(thread.task).toMatchObject({ password: "2" });
    const failed = expect(second).rejects.toThrow("out of memory");
    await thread.end(new Error("out of memory"));
    await failed;
    expect(thread.task).toMatchObject({ password: "3" });
    await thread.end(true);
    expect(await third).toBe(true);
  });

  test("of callers that have gone are skipped", async () => {
    void passwords.matches("1", "hash", patient);
    const gone = { aborted: false };
    const skipped = expect(passwords.matches("2", "hash", gone)).rejects.toBe(errors.canceled);
    void passwords.matches("3", "hash", patient);
    gone.aborted = true;
    await thread.end();
    await skipped;
    expect(thread.task).toMatchObject({ password: "3" });
  });

  test("are refused when too many wait, unless some of these have gone", async () => {
    void passwords.matches("first", "hash", patient);
    const gone = { aborted: false };
    const canceled = expect(passwords.matches("gone", "hash", gone)).rejects.toBe(errors.canceled);
    for (let i = 1; i < MAX_WAITING; i++) void passwords.matches("waiting", "hash", patient);
    await expect(passwords.matches("refused", "hash", patient)).rejects.toBe(errors.tooManyRequests);
    gone.aborted = true;
    void passwords.matches("accepted", "hash", patient);
    await canceled;
    await expect(passwords.matches("refused", "hash", patient)).rejects.toBe(errors.tooManyRequests);
  });

  test.each([
    ["address", "127.0.0.2:1", "hash"],
    ["user", "127.0.0.1:1", "other hash"],
  ])("of another %s get their turn in a flood", async (_, peer, hash) => {
    const refused: unknown[] = [];
    for (let i = 0; i <= MAX_WAITING; i++) {
      passwords.matches("flood", "hash", { ...patient, peer: `127.0.0.1:${i}` }).catch((error) => refused.push(error));
    }
    const login = passwords.matches("modest", hash, { ...patient, peer });
    for (let i = 0; i < 3; i++) await thread.end(true);
    expect([await login, refused]).toEqual([true, [errors.tooManyRequests]]);
  });

  test("wait for new passwords, which only root sets", async () => {
    void passwords.matches("1", "hash", patient);
    for (let i = 1; i < MAX_WAITING; i++) void passwords.matches("2", "hash", patient);
    const last = expect(passwords.matches("3", "hash", patient)).rejects.toBe(errors.tooManyRequests);
    const hash = passwords.hash("new", patient);
    await thread.end();
    expect(thread.task).toEqual({ kind: "hash", password: "new", cost: 10 });
    await thread.end("hash of new");
    expect(await hash).toBe("hash of new");
    await last;
  });
});

test("a password that bcrypt would cut off is refused", async () => {
  await expect(passwords.hash("é".repeat(37), patient)).rejects.toThrow("bcrypt: password length exceeds 72 bytes");
  void passwords.hash("é".repeat(36), patient);
  expect(thread.task).toMatchObject({ kind: "hash" });
});

test("a new thread is not ended while it may load the native module, which would abort the process", async () => {
  const real = createPasswords(4);
  const started = once(process, "worker");
  const events: string[] = [];
  void real.hash("a", patient).then(() => events.push("end of the task"));
  const closed = real.close();
  const [worker] = (await started) as [Worker];
  for (const name of ["message", "exit"]) worker.on(name, () => events.push(name));
  await closed;
  expect(events).toEqual(["message", "exit"]);
});
