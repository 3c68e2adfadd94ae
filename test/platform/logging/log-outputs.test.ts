import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { openJournal } from "../../../src/platform/logging/log-journal.ts";
import { openLog } from "../../../src/platform/logging/log-outputs.ts";
import type { PinoLog } from "../../../src/platform/logging/log-pino.ts";
import { backupName, type LogRotation } from "../../../src/platform/logging/log-rotation.ts";
import type { LogOutput } from "../../../src/platform/logging/log-writer.ts";
import { DatagramReceiver } from "../../support/datagram-receiver.ts";
import { until } from "../../support/until.ts";

let directory: string;
let path: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "quorate-log-"));
  path = join(directory, "etcd.log");
});
afterEach(() => rmSync(directory, { recursive: true }));

const ROTATION: LogRotation = { maxBytes: 10_000, maxAgeMs: 0, maxBackups: 0, isLocalTime: false, isCompressed: false };
const read = (file: string): string => readFileSync(join(directory, file), "utf8");
const files = (): string[] => readdirSync(directory).sort();

/** Writes numbered lines of about 1,000 bytes, one at a time. */
async function fill(log: PinoLog, from: number, to: number): Promise<void> {
  for (let i = from; i < to; i++) {
    log.logger.info({ i, filler: "x".repeat(880) }, "line");
    await log.flush(5_000);
  }
}
const numbersIn = (text: string): number[] => [...text.matchAll(/"i":(\d+)/g)].map(([, i]) => Number(i));
const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);

test("lines go to every file in the list, in the format of the console if that is set", async () => {
  const outputs = [path, join(directory, "other.log")];
  const log = await openLog({ level: "warn", format: "console", outputs, rotation: undefined });
  log.logger.info({}, "not at this level");
  log.logger.warn({ took: "3ms", n: 1 }, "slow");
  log.logger.error({}, "no fields");
  await log.flush(5_000);
  expect(read("etcd.log")).toMatch(
    /^\S+Z\twarn\tlogging\/log-outputs\.test\.ts:\d+\tslow\t\{"took":"3ms","n":1\}\n\S+Z\terror\t\S+\tno fields\n$/,
  );
  expect(read("other.log")).toBe(read("etcd.log"));
});

test("the level fatal still logs why a member ends", async () => {
  const log = await openLog({ level: "fatal", outputs: [path], rotation: undefined });
  log.logger.error({}, "an error");
  log.fatal({ error: "no disk" }, "failed to start the member");
  await log.flush(5_000);
  expect(read("etcd.log")).toMatch(/^\{"level":"error",.*"msg":"failed to start the member","error":"no disk"\}\n$/);
});

test("a file in a folder that does not exist is refused with its path", async () => {
  const file = join(directory, "none", "etcd.log");
  await expect(openLog({ level: "info", outputs: [file], rotation: undefined })).rejects.toThrow(
    `--log-outputs: cannot open ${file}: ENOENT`,
  );
});

test("a file that was removed or renamed is created again", async () => {
  const log = await openLog({ level: "info", outputs: [path], rotation: undefined });
  await fill(log, 0, 1);
  renameSync(path, join(directory, "moved"));
  let next = 1;
  await until("a new file", async () => {
    await fill(log, next, ++next);
    return existsSync(path);
  });
  expect(numbersIn(read("moved") + read("etcd.log"))).toEqual(range(0, next));
});

test("a full disk costs the lines of that time, which are counted, and later lines are written again", async () => {
  // The limit of a file's size fails like a full disk, after a part of a line.
  const program = `
    import { truncateSync } from "node:fs";
    import { openLog } from ${JSON.stringify(new URL("../../../src/platform/logging/log-outputs.ts", import.meta.url).href)};
    process.on("SIGXFSZ", () => {});
    const log = await openLog({ level: "info", outputs: ["stdout", ${JSON.stringify(path)}], rotation: undefined });
    for (let i = 0; i < 30; i++) {
      log.logger.info({ i, filler: "x".repeat(900) }, "line");
      await log.flush(5_000);
    }
    truncateSync(${JSON.stringify(path)}, 0);
    log.logger.info({ i: 30 }, "line");
    await log.flush(5_000);
    await log.flush(5_000);
  `;
  const file = join(directory, "program.mts");
  writeFileSync(file, program);
  const command = `ulimit -f 16; exec "$0" --import tsx "$1" | cat`;
  const stdout = execFileSync("bash", ["--norc", "-c", command, process.execPath, file], { encoding: "utf8" });
  expect(numbersIn(stdout)).toEqual(range(0, 31));
  expect(stdout.match(/cannot write the log: dropping lines/g)).toHaveLength(1);
  expect(stdout).toMatch(/"msg":"dropped log lines: they could not be written","lines":\d+/);
  expect(numbersIn(read("etcd.log"))).toEqual([30]);
});

describe("rotation", () => {
  test("names old files as etcd does, and loses no line", async () => {
    expect(backupName(path, new Date("2026-01-02T15:04:05.678Z"), false)).toBe(
      join(directory, "etcd-2026-01-02T15-04-05.678.log"),
    );
    const log = await openLog({ level: "info", outputs: [path], rotation: ROTATION });
    await fill(log, 0, 35);
    expect(files()).toEqual([
      ...Array.from({ length: 3 }, () => expect.stringMatching(/^etcd-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}\.log$/)),
      "etcd.log",
    ]);
    expect(numbersIn(files().map(read).join(""))).toEqual(range(0, 35));
    for (const file of files()) expect(read(file).length).toBeLessThanOrEqual(ROTATION.maxBytes);
  });

  test("does not give the name of a backup again if the clock shows the same time", () => {
    writeFileSync(join(directory, "etcd-2026-01-02T15-04-05.998.log.gz"), "");
    writeFileSync(join(directory, "etcd-2026-01-02T15-04-05.999.log"), "");
    expect(backupName(path, new Date("2026-01-02T15:04:05.998Z"), false)).toBe(
      join(directory, "etcd-2026-01-02T15-04-06.000.log"),
    );
  });

  test("deletes backups that are too old or too many, compresses the others, and leaves other files alone", async () => {
    const names = ["2020-01-01", "2026-01-01", "2026-01-02", "2026-01-03"].map((day) => `etcd-${day}T00-00-00.000.log`);
    for (const name of [...names, "etcd-other.log", "other-2020-01-01T00-00-00.000.log"]) {
      writeFileSync(join(directory, name), name);
    }
    const years = 5 * 365 * 86_400_000;
    const rotation = { ...ROTATION, maxBackups: 3, maxAgeMs: years, isCompressed: true };
    await openLog({ level: "info", outputs: [path], rotation });
    const compressed = names.slice(1).map((name) => `${name}.gz`);
    const expected = [...compressed, "etcd-other.log", "etcd.log", "other-2020-01-01T00-00-00.000.log"].sort();
    await until("the files are tidied up", () => files().join() === expected.join());
    expect(gunzipSync(readFileSync(join(directory, compressed[0] as string))).toString()).toBe(names[1]);
  });
});

test("the journal gets each line with its priority, and stderr the lines that the journal does not take", async () => {
  const fallen: string[] = [];
  const fallback: LogOutput = { write: (line) => fallen.push(line), flush: () => Promise.resolve() };
  const socket = join(directory, "journal");
  await expect(openJournal(fallback, socket)).rejects.toThrow("ENOENT");
  const receiver = new DatagramReceiver(socket);
  const journal = await openJournal(fallback, socket);
  journal.write('{"msg":"slow"}\n', "warn", "member/life.js:73");
  const [datagram = ""] = receiver.take();
  expect(datagram).toMatch(/^PRIORITY=4\nSYSLOG_IDENTIFIER=.+\nPACKAGE=member\nMESSAGE\n/);
  expect(datagram.endsWith('{"msg":"slow"}\n')).toBe(true);
  receiver.close();
  journal.write("lost\n", "info", "");
  expect(fallen).toEqual(["lost\n"]);
});
