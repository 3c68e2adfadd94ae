import { expect, test } from "vitest";
import { QuietLog } from "../../../src/platform/logging/quiet-log.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { silent } from "../../support/silent-logger.ts";

test("a text is logged up to a rate, with the number of lines that were left out", async () => {
  const env = new FakeEnv();
  const lines: (readonly [object, string])[] = [];
  const logger = { ...silent, warn: (fields: object, msg: string) => void lines.push([fields, msg]) };
  const log = new QuietLog(env, logger, { burst: 2, perSecond: 1 });
  for (let n = 0; n < 5; n++) log.warn({ n }, "refused");
  log.warn({}, "another text");
  await env.advance(1_000);
  log.warn({ n: 5 }, "refused");
  await env.advance(1_000);
  log.warn({ n: 6 }, "refused");
  expect(lines).toEqual([
    [{ n: 0 }, "refused"],
    [{ n: 1 }, "refused"],
    [{}, "another text"],
    [{ n: 5, suppressed: 3 }, "refused"],
    [{ n: 6 }, "refused"],
  ]);
});
