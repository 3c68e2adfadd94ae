import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { runScript } from "../raft/interpreter.ts";
import { showMessage } from "../raft/notation.ts";
import { Session } from "../raft/session.ts";
import { plant } from "../simulator/mutants/bundle.ts";
import { type Configuration, commandsOf, setupOf } from "./configuration.ts";
import { configurations } from "./configurations.ts";
import { FOUND_BY, mistakes, SAFE } from "./mutants.ts";
import { search } from "./search.ts";
import { StateSpace } from "./state-space.ts";
import { StateTable } from "./state-table.ts";
import { copyOf, Values } from "./values.ts";

const LIMITS = { seconds: 100, bytes: 2e9 };

function explore(...words: string[]) {
  return spawnSync(process.execPath, ["--import=tsx", "test/explore/main.ts", ...words], { encoding: "utf8" });
}

const small: Configuration = {
  name: "small",
  setup: "cluster 2 check=all preVote=false checkQuorum=false; elect n1; slow * news; slow n2 disk",
  events: { "propose n1 a": 1, "campaign n2 | read n1 r | power-cut n2; restart n2": 1 },
  inFlight: 1,
  repeats: 1,
};

/** Leaves out the numbers of writes, which the search uses again. */
function show(value: unknown): string {
  return JSON.stringify(value, (name, part) => {
    if (name === "seq" || name === "lastSeq") return undefined;
    if (part instanceof Map) return [...part].sort();
    return typeof part === "bigint" ? `${part}` : part;
  });
}

/** Replays each schedule from the start on a whole cluster, with each loss as a step, and also takes steps that have no effect. */
function* slowly(configuration: Configuration): Generator<Session> {
  const seen = new Set<string>();
  const queue = [{ lines: setupOf(configuration), events: Object.keys(configuration.events), mayRepeat: true }];
  for (const node of queue) {
    const session = new Session();
    runScript(node.lines.join("\n"), session);
    const members = [...session.cluster.members.values()];
    const messages = session.cluster.network.map(showMessage).sort();
    const key = show([members, messages, node.events, node.mayRepeat]);
    if (seen.has(key)) continue;
    seen.add(key);
    const add = (lines: string, rest = {}) =>
      queue.push({ ...node, lines: [...node.lines, ...lines.split("; ")], ...rest });
    for (const message of messages) add(`drop ${message}`);
    if (messages.length > configuration.inFlight) continue;
    for (const message of messages) add(`deliver ${message}`);
    for (const message of messages.filter((each) => node.mayRepeat && !each.includes("MsgProp")))
      add(`duplicate ${message}; deliver ${message}`, { mayRepeat: false });
    for (const { id } of members.filter(({ writes }) => writes.length > 0)) add(`persist n${id}`);
    for (const event of node.events) {
      const events = node.events.filter((other) => other !== event);
      for (const command of commandsOf(event, 1, 2)) add(command, { events });
    }
    yield session;
  }
}

test("the search reaches the same combinations of members as a search without its short cuts", () => {
  const space = new StateSpace(small);
  const states = new Map([[space.initial.join(), space.initial]]);
  for (const state of states.values()) space.forEachNext(state, (next) => states.set(next.join(), next.slice()));
  expect(search(small, LIMITS)).toMatchObject({ end: "complete", states: states.size });

  const expected = new Set<string>();
  for (const { cluster } of slowly(small)) {
    expected.add([...cluster.members.values()].map(show).join());
  }
  expect(expected.size).toBeGreaterThan(100);
  expect(
    new Set(
      [...states.values()].map((state) => [...state.slice(2, 4)].map((id) => show(space.moves.memberAt(id))).join()),
    ),
  ).toEqual(expected);
});

test("values have the same number only if they are equal", () => {
  const values = new Values();
  const different = [
    1,
    1n,
    "1",
    null,
    undefined,
    [],
    {},
    [1],
    [[1]],
    [1, 2],
    [2, 1],
    { a: 1 },
    { b: 1 },
    { a: undefined },
    Uint8Array.of(1),
    new Map([[1, 2]]),
    new Map([[2, 1]]),
    [[1, 2]],
  ];
  const ids = different.map((value) => values.idOf(value));
  expect(new Set(ids).size).toBe(different.length);
  expect(different.map((value) => values.idOf(copyOf(value)))).toEqual(ids);
  expect(ids.map((id) => values.at(id))).toEqual(different);
  expect(() => values.idOf({ a: new Set([1]) })).toThrow("a state cannot contain a Set");
});

test("the table keeps each state once, also after it has grown", () => {
  const table = new StateTable(2, 1e7);
  for (let n = 0; n < 200_000; n++) table.add(Int32Array.of(n % 1_000, Math.floor(n / 1_000) % 100), n);
  expect(table.size).toBe(100_000);
  expect([...table.read(54_321, new Int32Array(2)), table.parentOf(54_321)]).toEqual([321, 54, 54_321]);
});

test("a search that stops at a limit is not complete", () => {
  expect(search(small, { ...LIMITS, seconds: 0 }).end).toBe("time");
  const { status, stdout } = explore("votes", "--megabytes=1");
  expect(stdout).toContain("votes: INCOMPLETE, stopped at the limit of --megabytes");
  expect(stdout).toContain("0 of 1 searches are complete");
  expect(status).toBe(1);
});

test("a line counts as reached only if the search has run it, not the setup", () => {
  const { status, stdout } = explore("repeated-proposal");
  const missed = /raft\/election\.ts: (.*)/.exec(stdout)?.[1]?.split(" ") ?? [];
  const lines = readFileSync("raft/election.ts", "utf8").split("\n");
  const text = missed.map((number) => lines[Number(number) - 1]?.trim());
  expect(text).toContain("becomePrecandidate(raft);");
  expect(text).not.toContain("becomeCandidate(raft);");
  expect(status).toBe(0);
});

test("a planted mistake is found, with the shortest schedule as a script that the real core passes", () => {
  const { status, stdout } = explore("--mutants", "read-confirmed-by-an-earlier-round");
  expect(stdout).toContain("FAULT after 9 steps: stale read: n1 may read r2 at 1, but 2 was committed before");
  expect(status).toBe(0);
  const script = stdout.slice(stdout.indexOf("# stale read"), stdout.indexOf("1 of 1 mutants"));
  runScript(`${script}expect leader n1 n3\nexpect read n1 r1 1\nexpect no-read n1 r2`);
});

test("each mutant of raft/ has its place, and a configuration that finds it unless it is safe", () => {
  for (const it of mistakes.values()) plant(it, readFileSync(it.file, "utf8"), it.file);
  const found = configurations.flatMap(({ name }) => FOUND_BY[name] ?? []);
  expect([...found, ...SAFE].sort()).toEqual([...mistakes.keys()].sort());
});
