import { expect, test } from "vitest";
import { OwnSource } from "../../../src/server/lifecycle/own-source.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { silent } from "../../support/silent-logger.ts";
import { settingsOf, url } from "./situations.ts";

function create() {
  const clock = { now: 0 };
  const env = Object.assign(new FakeEnv(), { now: () => clock.now });
  const stopSignal = new AbortController().signal;
  const deps = { config: settingsOf(1).new, disk: new MemoryDisk(), log: silent, env, stopSignal };
  const source = new OwnSource(() => ({ deps, member: undefined, awaitsRestore: false }));
  return { clock, source, ask: (...urls: string[]) => source.answer(Buffer.from(urls.join())) };
}

test("a process remembers at most 32 callers, and forgets one that has not asked for 10 s", () => {
  const { clock, source, ask } = create();
  const urls = [...Array(100).keys()].map(url);
  ask(...urls.slice(0, 50));
  for (const each of urls) ask(each);
  expect(source.callers).toEqual(urls.slice(0, 32));
  clock.now = 9_000;
  ask(url(7), url(99));
  clock.now = 10_001;
  expect(source.callers).toEqual([url(7)]);
  ask(url(99));
  expect(source.callers).toEqual([url(7), url(99)]);
});

test.for([
  ["no URL", ""],
  ["other text", "m2,\0"],
  ["the address of a socket file", "unix://m2:2380"],
  ["more than 2 KiB", Array(200).fill(url(2)).join()],
])("a question with %s gets an answer, and adds no caller", ([, question = ""]) => {
  const { source, ask } = create();
  expect(ask(question)).toMatchObject({ name: "m1", urls: [url(1)] });
  expect(source.callers).toEqual([]);
});
