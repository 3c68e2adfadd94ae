import { expect, test } from "vitest";
import { limitsOf, PATIENT, withLimits } from "../../src/api/call-limits.ts";
import { errors } from "../../src/api/errors.ts";
import { FakeEnv } from "../support/fake-env.ts";

const never = new Promise<never>(() => undefined);

test("a call ends with its result, or with the error of the first limit that is exceeded", async () => {
  const env = new FakeEnv();
  const caller = new AbortController();
  expect(await withLimits(env, Promise.resolve(1), limitsOf(caller.signal, 300))).toBe(1);

  const late = expect(withLimits(env, never, limitsOf(caller.signal, 300))).rejects.toBe(errors.deadlineExceeded);
  const canceled = expect(withLimits(env, never, limitsOf(caller.signal, 500))).rejects.toBe(errors.canceled);
  await env.advance(300);
  await late;
  caller.abort();
  await canceled;
  await expect(withLimits(env, never, limitsOf(caller.signal))).rejects.toBe(errors.canceled);
});

test("calls without limits do not share a signal, on which their listeners would accumulate", () => {
  expect(PATIENT.signal).not.toBe(PATIENT.signal);
  expect(PATIENT.signal.aborted).toBe(false);
});
