import { expect, test } from "vitest";
import { errors } from "../../../src/api/errors.ts";
import { Submission } from "../../../src/server/member/submission.ts";
import type { Applied } from "../../../src/server/state/machine.ts";

test.each([
  ["response", () => Promise.resolve()],
  ["error", () => Promise.reject(errors.noSpace)],
])("a caller that throws at its %s gets no second answer, and its exception is logged", async (kind, acceptance) => {
  const answers: string[] = [];
  const answer = (name: string) => (): never => {
    answers.push(name);
    throw new Error("a bug");
  };
  const logged = await new Promise((write) => {
    const log = { debug: write, info: write, warn: write, error: write };
    const caller = { succeed: answer("response"), fail: answer("error") };
    const submission = new Submission({ log, acceptance, complete: () => undefined }, 1, caller);
    submission.succeed({ result: { kind: "response", response: {} } } as Applied);
  });
  expect(answers).toEqual([kind]);
  expect(logged).toEqual({ error: "Error: a bug" });
});
