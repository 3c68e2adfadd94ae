import { expect, test } from "vitest";
import { get } from "../simulator/plain-requests.ts";
import { checkRound } from "./check.ts";
import { checkWithPorcupine } from "./porcupine.ts";
import { KEY, put, Story, UNKNOWN } from "./story.ts";

// The first run downloads and compiles porcupine.
test("porcupine agrees with the checkers on a good and a bad history", { timeout: 180_000 }, async () => {
  const story = new Story();
  for (let i = 0; i < 60; i++) {
    const compare = [
      { key: KEY, rangeEnd: "", result: "equal", target: { kind: "value", value: `put ${i - (i % 2)}` } },
    ] as const;
    const failure = [get(KEY)];
    story.call(put(KEY, `never ${i}`), UNKNOWN);
    story.write(put(KEY, `put ${i}`), i % 5 === 0 ? UNKNOWN : undefined);
    story.write({ kind: "txn", compare, success: [put(KEY, `swap ${i}`)], failure }, i % 7 === 0 ? UNKNOWN : undefined);
    story.read(KEY);
  }
  const verdicts = async () => {
    const directory = story.save();
    const ours = checkRound(directory).find(({ name }) => name.startsWith("linearizable"));
    return [ours?.isSatisfied, (await checkWithPorcupine(directory))?.summary];
  };
  expect(await verdicts()).toEqual([true, "240 operations"]);
  story.read(KEY, { at: story.model.revision - 1 });
  expect(await verdicts()).toEqual([false, "no order of the operations explains register/0"]);
});
