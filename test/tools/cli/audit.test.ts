/** The real file of --audit-log, and the command that searches it. */

import {
  appendFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { bytesOfName, keyOfText, keyText } from "../../../src/api/key-text.ts";
import type { AuditLine } from "../../../src/platform/logging/audit-line.ts";
import { AuditLog } from "../../../src/platform/logging/audit-log.ts";
import type { LogRotation } from "../../../src/platform/logging/log-rotation.ts";
import { ChangedKeys } from "../../../src/server/member/audit/fields.ts";
import { configOf } from "../../../src/tools/cli/data/member-config.ts";
import type { KeyEvent } from "../../../storage/mvcc/mvcc.ts";
import { silent } from "../../support/silent-logger.ts";
import { until } from "../../support/until.ts";
import { typed } from "./terminal.ts";

let folder: string;
let path: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "quorate-audit-"));
  path = join(folder, "audit.log");
});
afterEach(() => rmSync(folder, { recursive: true }));

const ROTATION = { maxBytes: 100 << 20, maxAgeMs: 0, maxBackups: 10, isLocalTime: false, isCompressed: false };
const open = (changes: Partial<LogRotation> = {}) =>
  AuditLog.open({ path, rotation: { ...ROTATION, ...changes }, followsDisk: true }, "m1", silent);

const run = (...words: string[]) => typed(["audit", ...words]);

const written = (): AuditLine[] =>
  readFileSync(path, "utf8")
    .split("\n")
    .slice(0, -1)
    .map((line) => JSON.parse(line));

function deletion(user: string, keys: readonly string[]): AuditLine {
  const line: AuditLine = { user, address: "10.0.0.7:5", operation: "DeleteRange", outcome: "ok" };
  new ChangedKeys().add(keys.map((key) => ({ type: "delete", key }) as KeyEvent)).copyTo(line);
  return line;
}

test("keys stay text, and can be turned back", () => {
  expect(keyText(`${bytesOfName("ä 😀\u202e\x9b")}\x1b\n\\\xff`)).toBe(
    "ä 😀\\xe2\\x80\\xae\\xc2\\x9b\\x1b\\x0a\\x5c\\xff",
  );
  for (let first = 0; first < 256; first++) {
    for (const rest of ["x41", "...", "\x80", "\xa0\x80", "\x90\x80\x80"]) {
      const key = String.fromCharCode(first) + rest;
      expect(keyOfText(keyText(key))).toBe(key);
    }
  }
});

test.each([false, true])("a deletion is found in a rotated file (compressed: %s)", async (isCompressed) => {
  const log = await open({ maxBytes: 200, isCompressed });
  log.write(deletion("ann", ['a"\xff']));
  log.write(deletion("bob", ["b"]));
  await log.close();
  expect(readFileSync(path, "utf8")).not.toContain("ann");
  expect(statSync(path).mode & 0o777).toBe(0o600);
  const all = readdirSync(folder).map((name) => join(folder, name));
  for (const paths of [[path], all]) {
    const { out } = await run("--deleted", "--key", 'a"\\xff', ...paths);
    expect(out).toMatch(/^TIME.*\n\S+ +ann +10.0.0.7:5 +m1 +DeleteRange .* deleted a"\\xff\n$/);
  }
});

test("a link is not rotated", async () => {
  symlinkSync(join(folder, "target"), path);
  const log = await open({ maxBytes: 200 });
  for (const user of ["ann", "bob"]) log.write(deletion(user, ["a"]));
  await log.close();
  expect(readdirSync(folder)).toEqual(["audit.log", "target"]);
});

test("keys that are too many or too long for a line are found", async () => {
  const log = await open();
  log.write(
    deletion(
      "ann",
      Array.from({ length: 100_000 }, (_, at) => `/k/${100_000 + at}`),
    ),
  );
  log.write(deletion("bob", ["x".repeat(1 << 20)]));
  await log.close();
  expect(statSync(path).size).toBeLessThan(300_000);
  expect((await run("--key=/k/199999", path)).out).toMatch(/ann .* deleted 100000 keys, .* to \/k\/199999/);
  expect((await run("--key", "x".repeat(1 << 20), path)).out).toContain("bob");
  expect(await run("--key=/k/2", path)).toMatchObject({
    code: 1,
    err: expect.stringContaining("The files begin at 2"),
  });
});

test("each line is written or counted as dropped", async () => {
  const log = await open();
  for (let i = 0; i < 6_000; i++) log.write(deletion("ann", ["k".repeat(1_000)]));
  await until("the count is written", () => readFileSync(path).includes("DroppedLines"));
  await log.close();
  expect(log.dropped).toBeGreaterThan(0);
  expect(readFileSync(path, "utf8").match(/"ann"/g)).toHaveLength(6_000 - log.dropped);
  expect((await run("--key=a", path)).err).toContain(`too many calls failed: ${log.dropped}.`);
});

test("lines are chosen by client, time, outcome and number, and damaged ones are counted", async () => {
  const lines = [
    { time: "2020-01-01T00:00:00.000Z", user: "ann", address: "h:1", put: ["a/1"] },
    { time: "2020-01-02T00:00:00.000Z", user: "bob", address: "h:2", outcome: "denied", ranges: [["a/", "a0"]] },
    { time: new Date().toISOString(), user: "eve\x1b", address: "g:1", put: ["b"] },
  ];
  for (const line of lines) appendFileSync(path, `${JSON.stringify({ member: "m", operation: "Txn", ...line })}\n`);
  appendFileSync(path, '{"time":"20');
  const users = async (flag: string) => (await run(flag, path)).out.match(/ann|bob|eve./g)?.join();
  for (const flag of ["--client=h", "--prefix=a", "--key=a/1"]) expect(await users(flag)).toBe("ann,bob");
  for (const flag of ["--client=h:2", "--client=bob", "--denied", "--key=a/2"]) expect(await users(flag)).toBe("bob");
  for (const flag of ["--since=1h", "--since=2020-01-03", "--limit=1"]) expect(await users(flag)).toBe("eve\ufffd");
  expect((await run("--limit=1", path)).err).toMatch(/Raise --limit.*\n.*damaged.*: 1\.\n$/);
});

test("bad input gets an exact error", async () => {
  for (const name of [path, `${path}.x.gz`]) writeFileSync(name, '{"level":"info"}\n');
  const cases = {
    "name the file": [],
    "no line is that of an audit log": [path],
    "incorrect header check": [`${path}.x.gz`],
    "is a directory": [folder],
    "no such file": [`${path}.x`],
    "--since must be": ["--since=5", path],
    "choose --key or --prefix": ["--key=a", "--prefix=a", path],
  };
  for (const [text, words] of Object.entries(cases)) {
    expect(await run(...words)).toEqual({ code: 2, out: "", err: expect.stringContaining(text) });
  }
  expect(() => configOf({ "audit-log": "stdout" })).toThrow("needs the path of a file");
  expect(() => configOf({ "audit-log": "a", "log-outputs": "./a" })).toThrow("give each its own file");
  path = folder;
  await expect(open()).rejects.toThrow(/^--audit-log: cannot open .*EISDIR/);
});

test("old files are limited unless the operator has set a limit", () => {
  expect(configOf({ "audit-log": "a" }).auditLog?.rotation).toEqual(ROTATION);
  const { auditLog } = configOf({ "audit-log": "a", "log-rotation-config-json": '{"maxage":1}' });
  expect(auditLog?.rotation).toMatchObject({ maxBackups: 0, maxAgeMs: 86_400_000 });
  expect([configOf({ "audit-log": "a" }).auditLog?.followsDisk, auditLog?.followsDisk]).toEqual([true, false]);
});

const MIB = 2 ** 20;
const usedBytes = (): number =>
  readdirSync(folder).reduce(
    (sum, name) => sum + (statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0),
    0,
  );

/** Starts a log on a disk that has this much space for it, and writes to it. */
async function writeMib(mib: number, spaceBytes: number): Promise<void> {
  const freeBytes = async () => Math.max(0, spaceBytes - usedBytes());
  const log = await AuditLog.open({ path, rotation: ROTATION, followsDisk: true }, "m1", silent, freeBytes);
  for (let i = 0; i < 4 * mib; i++) {
    log.writePut({ user: "root", address: "10.0.0.7:5", operation: "Put" }, i, "k".repeat(MIB / 4));
    await log.flush();
  }
  await log.close();
}

test("the files take a quarter of a small disk, and a brief lack of space does not erase them", async () => {
  await writeMib(24, 64 * MIB);
  const before = usedBytes();
  expect(before).toBeGreaterThan(12 * MIB);
  expect(before).toBeLessThanOrEqual(16 * MIB);
  await writeMib(0.5, 0);
  await writeMib(0.5, usedBytes() + 4_096);
  expect(usedBytes()).toBeGreaterThan(before - 2 * MIB);
});

test("a flood of different denials is counted, and does not push out a change", async () => {
  const log = await open();
  const denial = { operation: "Range", outcome: "denied", error: "denied", keys: ["k".repeat(10_000)] } as const;
  for (let i = 0; i < 1_000; i++) log.write({ ...denial, user: String(i) });
  log.write({ operation: "DeleteRange", outcome: "ok", deleted: denial.keys });
  await log.close();
  const lines = written();
  expect(lines.at(-1)?.operation).toBe("DeleteRange");
  expect(lines.reduce((sum, line) => sum + (line.lines ?? 1), 0)).toBe(1_001);
  expect(log.dropped).toBeGreaterThan(500);
});

const expired = (port: number, key = "k", user = ""): AuditLine => ({
  user,
  address: `[::1]:${port}`,
  operation: "Put",
  outcome: "denied",
  error: "expired",
  keys: [key],
});
const total = (): number => written().reduce((sum, { repeats = 1 }) => sum + repeats, 0);

test("repeats are counted, and written each minute and at the end", async () => {
  const log = await open();
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  for (let port = 1; port <= 1_000; port++) log.write(expired(port));
  vi.advanceTimersByTime(60_000);
  vi.useRealTimers();
  for (let i = 0; i < 3; i++) log.write(expired(7));
  await log.close();
  expect(written().map(({ address, repeats }) => [address, repeats])).toEqual([
    ["[::1]:1", undefined],
    ["[::1]:*", 999],
    ["[::1]:7", undefined],
    ["[::1]:7", 2],
  ]);
  expect((await run("--denied", "--key=k", "--client=[::1]", path)).out).toContain(
    "named k; expired; 999 more times since 2",
  );
});

test("a client that names other keys each time is counted too, but not calls that may have changed them", async () => {
  const log = await open();
  for (let i = 0; i < 1_000; i++) log.write(expired(1, `k${i}`));
  for (let i = 0; i < 20; i++) log.write({ ...expired(1, `k${i}`), outcome: "unknown" });
  await log.close();
  expect([written().length, total(), written().at(-1)?.keys]).toEqual([37, 1_020, undefined]);
});

test("the counts of too many clients are written early", async () => {
  const log = await open();
  for (let i = 0; i < 1_500; i++) log.write(expired(1, "k".repeat(1_000), String(Math.floor(i / 3))));
  await log.close();
  expect(written().findIndex(({ repeats }) => repeats === 2)).toBeLessThan(256);
  expect([total(), log.dropped]).toEqual([1_500, 0]);
});

test("the line of a single put is the one that pino would write", async () => {
  const log = await open();
  const calls = [
    { user: "", address: "10.0.0.7:5", operation: "Put" },
    { user: 'ä"\\x0a', address: "10.0.0.7:5", operation: "Put" },
    { user: 'ä"\\x0a', address: "[::1]:5", operation: "Put" },
    { user: 'ä"\\x0a', address: "[::1]:5", operation: "Txn" },
  ];
  for (const call of calls) {
    for (const key of ["/a", keyText('"\n\\\xff'), "😀"]) {
      log.writePut(call, 2 ** 40, key);
      log.write({ ...call, outcome: "ok", revision: 2 ** 40, put: [key] });
    }
  }
  await log.close();
  const lines = readFileSync(path, "utf8")
    .replace(/\d\d[^"]*Z"/g, 'T"')
    .trimEnd()
    .split("\n");
  expect(lines).toHaveLength(24);
  expect(lines.filter((_, i) => i % 2 === 0)).toEqual(lines.filter((_, i) => i % 2 === 1));
});
