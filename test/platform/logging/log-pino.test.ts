import { execFileSync, spawn } from "node:child_process";
import { closeSync, constants, mkdtempSync, openSync, readFileSync, readSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { createPinoLog, type PinoLog } from "../../../src/platform/logging/log-pino.ts";
import { descriptorTarget, type LogOutput, LogWriter } from "../../../src/platform/logging/log-writer.ts";

let directory: string;
const fds: number[] = [];
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "quorate-log-"));
});
afterEach(() => {
  vi.unstubAllEnvs();
  vi.useRealTimers();
  for (const fd of fds.splice(0)) closeSync(fd);
  rmSync(directory, { recursive: true });
});
const path = (): string => join(directory, "log");
function openFile(flags: string | number = "w"): number {
  const fd = openSync(path(), flags);
  fds.push(fd);
  return fd;
}
/** A pipe with both ends in this process. Neither end blocks. */
function openPipe(): number {
  execFileSync("mkfifo", [path()]);
  return openFile(constants.O_RDWR | constants.O_NONBLOCK);
}
function logTo(fd: number, maxBufferedBytes?: number): PinoLog & { readonly writer: LogWriter } {
  const outputs: LogOutput[] = [];
  const log = createPinoLog({ level: "info" }, outputs);
  const writer = new LogWriter(descriptorTarget("test", fd), log.logger.warn, maxBufferedBytes);
  outputs.push(writer);
  return { ...log, writer };
}
const linesOf = (text: string): Record<string, unknown>[] =>
  text
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as Record<string, unknown>);

describe("log lines", () => {
  it("have etcd's format: level, ts, caller, msg, then the fields", async () => {
    const log = logTo(openFile());
    log.logger.info({ "member-id": "8e9e05c52164694d", took: "3ms" }, "ready to serve client requests");
    log.logger.warn({ id: 0xcf9n, negative: -1n, nested: { id: 5n } }, "ids");
    log.logger.error({ error: new TypeError("no good") }, "größer\n");
    log.logger.debug({}, "not at this level");
    await log.flush(5_000);
    const text = readFileSync(path(), "utf8");
    expect(text.split("\n")[0]).toMatch(
      /^\{"level":"info","ts":"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z","caller":"logging\/log-pino\.test\.ts:\d+","msg":"ready to serve client requests","member-id":"8e9e05c52164694d","took":"3ms"\}$/,
    );
    expect(linesOf(text).slice(1)).toMatchObject([
      { level: "warn", msg: "ids", id: "cf9", negative: "ffffffffffffffff", nested: { id: 5 } },
      { level: "error", msg: "größer\n", error: "TypeError: no good" },
    ]);
  });

  it.each([
    ["Asia/Kolkata", "2026-01-02T08:34:05.678000+0530"],
    ["America/St_Johns", "2026-01-01T23:34:05.678000-0330"],
    ["UTC", "2026-01-02T03:04:05.678000Z"],
  ])("have the time of the zone %s in etcd's format", async (zone, ts) => {
    vi.stubEnv("TZ", zone);
    vi.setSystemTime("2026-01-02T03:04:05.678Z");
    const log = logTo(openFile());
    log.logger.info({}, "now");
    await log.flush(5_000);
    expect(linesOf(readFileSync(path(), "utf8"))).toMatchObject([{ ts }]);
  });

  it("are written completely and in order, even if there are many", async () => {
    const log = logTo(openFile(), 64 << 20);
    for (let i = 0; i < 20_000; i++) log.logger.info({ i }, "line");
    await log.flush(20_000);
    expect(linesOf(readFileSync(path(), "utf8")).map((line) => line["i"])).toEqual(
      Array.from({ length: 20_000 }, (_, i) => i),
    );
    expect(log.writer.dropped).toBe(0);
  });
});

describe("a reader that does not read", () => {
  it("causes dropped lines, which are reported afterwards, but does not block the process", async () => {
    const fd = openPipe();
    const log = logTo(fd, 100_000);
    const filler = "x".repeat(1_000);
    // A write that blocks would never return, because nothing reads.
    for (let i = 0; i < 2_000; i++) log.logger.info({ i, filler }, "line");
    await log.flush(100);
    const { dropped } = log.writer;
    expect(dropped).toBeGreaterThan(1_500);

    let text = "";
    const chunk = Buffer.alloc(1 << 20);
    const endAt = Date.now() + 60_000;
    while (!text.includes("dropped log lines") && Date.now() < endAt) {
      try {
        text += chunk.toString("utf8", 0, readSync(fd, chunk));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    const lines = linesOf(text);
    expect(lines.at(-1)).toMatchObject({ level: "warn", lines: dropped });
    expect(lines.length - 1).toBe(2_000 - dropped);
  });
});

describe("at exit", () => {
  const program = (body: string): string => `
    import { openLog } from ${JSON.stringify(new URL("../../../src/platform/logging/log-outputs.ts", import.meta.url).href)};
    const log = await openLog({ level: "info", outputs: ["stderr"] });
    ${body}
  `;
  function run(body: string, onStderr: "read" | "close" | "ignore"): Promise<{ code: number | null; stderr: string }> {
    return new Promise((resolve) => {
      const child = spawn(process.execPath, ["--import", "tsx", "--input-type=module", "-e", program(body)], {
        stdio: ["ignore", "ignore", "pipe"],
      });
      let stderr = "";
      if (onStderr === "read") child.stderr.on("data", (chunk) => (stderr += chunk));
      if (onStderr === "close") child.stderr.destroy();
      child.on(onStderr === "read" ? "close" : "exit", (code) => resolve({ code, stderr }));
    });
  }

  it("the last lines are written", async () => {
    const { code, stderr } = await run(
      `for (let i = 0; i < 50; i++) log.logger.info({ i }, "line"); process.exit(3);`,
      "read",
    );
    expect(code).toBe(3);
    // The write of the first line is in flight then, so it may come after the others.
    const others = linesOf(stderr).filter(({ i }) => i !== 0);
    expect(others.map(({ i }) => i)).toEqual(Array.from({ length: 49 }, (_, at) => at + 1));
  });

  it("a reader that has exited or is stuck does not block the process", async () => {
    const body = `for (let i = 0; i < 3000; i++) log.logger.info({ i, filler: "x".repeat(1000) }, "line"); setTimeout(() => process.exit(3), 200);`;
    expect((await run(body, "close")).code).toBe(3);
    expect((await run(body, "ignore")).code).toBe(3);
  });
});
