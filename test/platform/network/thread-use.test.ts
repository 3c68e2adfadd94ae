import { expect, test } from "vitest";
import { parseConfig } from "../../../src/config/config.ts";
import { threadUseOf } from "../../../src/platform/network/threads/thread-use.ts";
import { recordingLogger } from "../../client-port/rpc/harness.ts";

const GIB = 2 ** 30;

test.each([
  [undefined, 2, 64, undefined],
  [undefined, 3, 64, { count: 1, isForced: false }],
  [undefined, 16, 0.5, undefined],
  [undefined, 16, 2, { count: 2, isForced: false }],
  [undefined, 16, 64, { count: 4, isForced: false }],
  [0, 16, 64, undefined],
  [6, 1, 0.5, { count: 6, isForced: true }],
])("--io-threads=%s with %i cores and %f GiB", (given, cores, gib, use) => {
  expect(threadUseOf(given, gib * GIB, recordingLogger(), { cores, canTransferSockets: true })).toEqual(use);
});

test("a Node that cannot transfer sockets uses no threads, and warns only if the flag asks for some", () => {
  const logger = recordingLogger();
  const support = { cores: 16, canTransferSockets: false };
  for (const given of [undefined, 0, 2]) expect(threadUseOf(given, 64 * GIB, logger, support)).toBeUndefined();
  expect(logger.lines).toMatchObject([{ level: "warn", msg: expect.stringContaining("--io-threads has no effect") }]);
});

test("--io-threads is a number from 0 to 16", () => {
  const parse = (...words: string[]) => parseConfig(words, {}, () => "");
  expect(parse()).toMatchObject({ config: { ioThreads: undefined } });
  expect(parse("--io-threads=0")).toMatchObject({ config: { ioThreads: 0 } });
  for (const value of ["-1", "17", "many"]) expect(() => parse(`--io-threads=${value}`)).toThrow("io-threads");
});
