import { expect, test } from "vitest";
import { config } from "./parse.ts";

const log = (...flags: string[]) => config(flags).log;

test("logs go to stderr as JSON by default", () => {
  expect(log()).toEqual({ level: "info", format: "json", outputs: ["stderr"], rotation: undefined });
});

test("each level, output and format of etcd is accepted", () => {
  const levels = {
    debug: "debug",
    info: "info",
    warn: "warn",
    error: "error",
    panic: "fatal",
    fatal: "fatal",
    WARN: "warn",
  };
  for (const [given, level] of Object.entries(levels)) expect(log(`--log-level=${given}`).level).toBe(level);
  expect(log("--log-outputs=stdout,/var/log/etcd.log,stdout").outputs).toEqual(["stdout", "/var/log/etcd.log"]);
  expect(log("--log-outputs=systemd/journal").outputs).toEqual(["systemd/journal"]);
  expect(log("--log-format=console").format).toBe("console");
});

test("the rotation has etcd's defaults and settings", () => {
  const flags = ["--enable-log-rotation", "--log-outputs=stderr,etcd.log"];
  const none = { maxAgeMs: 0, maxBackups: 0, isLocalTime: false, isCompressed: false };
  expect(log(...flags).rotation).toEqual({ maxBytes: 100 * 1024 ** 2, ...none });
  const json = '{"MaxSize": 2, "maxage": 3, "maxbackups": 4, "localtime": true, "compress": true}';
  expect(log(...flags, `--log-rotation-config-json=${json}`).rotation).toEqual({
    maxBytes: 2 * 1024 ** 2,
    maxAgeMs: 3 * 86_400_000,
    maxBackups: 4,
    isLocalTime: true,
    isCompressed: true,
  });
});

test.each([
  [["--log-level=loud"], "--log-level must be debug, info, warn, error, panic or fatal, not 'loud'"],
  [["--log-format=xml"], "unknown log format: xml, supported values json, console"],
  [["--log-outputs=default,a.log"], "default cannot be combined with other outputs"],
  [["--log-outputs=systemd/journal,stderr"], "systemd/journal cannot be combined with other outputs"],
  [["--enable-log-rotation"], "requires a single file path"],
  [["--enable-log-rotation", "--log-outputs=a.log,b.log"], "requires a single file path"],
  [["--enable-log-rotation", "--log-outputs=a.log", "--log-rotation-config-json={"], "improperly formatted"],
  [
    ["--enable-log-rotation", "--log-outputs=a.log", '--log-rotation-config-json={"maxsize": "1"}'],
    'maxsize must be a whole number from 0 to 1000000, not "1"',
  ],
])("%j is refused", (flags, message) => {
  expect(() => log(...flags)).toThrow(message);
});
