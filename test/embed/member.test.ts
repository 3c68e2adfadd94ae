import { describe, expect, onTestFinished, test, vi } from "vitest";
import { type EmbeddedMember, type MemberOptions, startMember } from "../../src/embed/member.ts";
import { configOf } from "../../src/embed/member-options.ts";
import { programLog } from "../../src/embed/program-log.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { memberOptions } from "./fixtures.ts";

async function start(options: MemberOptions): Promise<EmbeddedMember> {
  const member = await startMember(options);
  onTestFinished(() => member.stop());
  return member;
}

describe("the options of a member", () => {
  const messageOf = (run: () => unknown): string => {
    try {
      run();
    } catch (error) {
      return (error as Error).message;
    }
    throw new Error("accepted");
  };
  const noFile = (): string => "";

  test("mean the same as the flags", () => {
    const options = {
      name: "a",
      listenClientUrls: ["http://127.0.0.1:1", "http://127.0.0.1:2"],
      advertiseClientUrls: "http://127.0.0.1:1",
      preVote: false,
      electionTimeout: 2_000,
      backendBatchInterval: 250,
      memoryLimit: "300MiB",
      watchProgressNotifyInterval: "2m",
      walDir: undefined,
    };
    const flags = [
      "--name=a",
      "--listen-client-urls=http://127.0.0.1:1,http://127.0.0.1:2",
      "--advertise-client-urls=http://127.0.0.1:1",
      "--pre-vote=false",
      "--election-timeout=2000",
      "--backend-batch-interval=250ms",
      "--memory-limit=300MiB",
      "--watch-progress-notify-interval=2m",
    ];
    expect({ kind: "run", config: configOf(options) }).toEqual(parseConfig(flags, {}, noFile));
  });

  test("give the same errors as the flags", () => {
    for (const [options, flags] of [
      [{ electionTimeout: "soon" }, ["--election-timeout=soon"]],
      [{ listenClientUrls: "http://127.0.0.1:1" }, ["--listen-client-urls=http://127.0.0.1:1"]],
      [{ initialCluster: "a" }, ["--initial-cluster=a"]],
      [{ dataDirectory: "x" }, ["--data-directory=x"]],
    ] as const) {
      const expected = messageOf(() => parseConfig(flags, {}, noFile));
      expect(messageOf(() => configOf(options as MemberOptions))).toBe(expected);
    }
    expect(messageOf(() => configOf({ logFormat: "json" } as MemberOptions))).toContain("a logger");
    expect(messageOf(() => configOf({ help: true } as MemberOptions))).toContain("--help");
  });

  test("do not depend on the environment", () => {
    vi.stubEnv("ETCD_NAME", "other");
    onTestFinished(() => void vi.unstubAllEnvs());
    expect(configOf({}).name).toBe("default");
  });
});

test("one member serves its program, and starts again with its data", async () => {
  const options = await memberOptions("solo");
  const listeners = process.eventNames().map((name) => [name, process.listenerCount(name)]);
  const lines: string[] = [];
  const log = (fields: object, msg: string): void => void lines.push(`${msg} ${JSON.stringify(fields)}`);
  const member = await start({ ...options, logger: { debug: log, info: log, warn: log, error: log } });
  {
    await using db = member.connect();
    await db.put("greeting", "hello");
  }
  await member.stop();
  expect(await member.ended).toEqual({ reason: "stopped" });
  expect(lines.join("\n")).toMatch(/starting etcd server.*"name":"solo"[\s\S]*ready to serve client requests/);
  expect(process.eventNames().map((name) => [name, process.listenerCount(name)])).toEqual(listeners);

  const again = await start(options);
  await using db = again.connect();
  expect((await db.get("greeting"))?.value).toBe("hello");
});

test("the logger of the program gets no credentials of URLs", () => {
  const write = vi.fn();
  const log = programLog({ debug: write, info: write, warn: write, error: write }, "info");
  const [url, shown] = ["http://ann:secret@one.example", "http://(hidden)@one.example"];
  log.warn({ url, members: [{ urls: [url], index: 7 }], error: new Error(url), none: null }, `cannot reach ${url}`);
  expect(write.mock.calls).toEqual([
    [
      { url: shown, members: [{ urls: [shown], index: 7 }], error: `Error: ${shown}`, none: null },
      `cannot reach ${shown}`,
    ],
  ]);
});

test("three members in one process form a cluster, from which one can be removed", async () => {
  const options = await Promise.all(["a", "b", "c"].map(memberOptions));
  // With the strict check, no member can be removed in the first five seconds.
  const shared = { initialCluster: options.map((each) => each.initialCluster).join(), strictReconfigCheck: false };
  const started = await Promise.all(options.map((each) => start({ ...each, ...shared })));
  const [a, b, c] = started as [EmbeddedMember, EmbeddedMember, EmbeddedMember];
  await using db = a.connect();
  await db.put("k", "v");
  await using other = b.connect();
  expect((await other.get("k"))?.value).toBe("v");
  await db.cluster.remove("c");
  expect(await c.ended).toEqual({ reason: "removed" });
  await db.put("k", "after the removal");
});

test("a start that fails releases everything, and the program continues", async () => {
  const [first, second] = [await memberOptions("x"), await memberOptions("x")];
  await start(first);
  await expect(startMember({ ...second, dataDir: first.dataDir })).rejects.toThrow("already holds the lock");
  await expect(startMember({ ...second, listenClientUrls: first.listenClientUrls })).rejects.toThrow("EADDRINUSE");
  await start(second);
});

function fail(): never {
  throw new Error("the log is full");
}

test.each([
  ["throws", fail],
  ["rejects", async () => fail()],
])("a member whose logger %s serves and stops as usual, with one warning", async (_, write) => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const options = await memberOptions("a");
  const member = await start({ ...options, logger: { debug: write, info: write, warn: write, error: write } });
  await using db = member.connect();
  await db.put("k", "v");
  expect((await db.get("k"))?.value).toBe("v");
  await member.stop();
  expect(await member.ended).toEqual({ reason: "stopped" });
  expect(warn.mock.calls).toEqual([
    [expect.any(String), { code: "QUORATE_LOGGER_FAILED", detail: expect.stringContaining("the log is full") }],
  ]);
});
