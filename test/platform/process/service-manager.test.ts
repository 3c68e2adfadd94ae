import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { Logger } from "../../../src/platform/logging/log.ts";
import { ServiceManager } from "../../../src/platform/process/service-manager.ts";
import { DatagramReceiver } from "../../support/datagram-receiver.ts";
import { silent } from "../../support/silent-logger.ts";
import { until } from "../../support/until.ts";

const onLinux = test.runIf(process.platform === "linux");

let directory: string;
let receiver: DatagramReceiver | undefined;
let errors: string[];
const log: Logger = {
  ...silent,
  error: (fields, msg) => errors.push(`${msg}: ${(fields as { error: Error }).error.message}`),
};
beforeEach(() => {
  errors = [];
  directory = mkdtempSync(join(tmpdir(), "quorate-notify-"));
});
afterEach(() => {
  receiver?.close();
  receiver = undefined;
  rmSync(directory, { recursive: true });
});

const places = { file: () => join(directory, "notify"), "abstract name": () => `@quorate-test-${process.pid}` };

onLinux.each(Object.entries(places))("systemd gets the state of a process, on a socket with a %s", async (_, place) => {
  receiver = new DatagramReceiver(place());
  const manager = new ServiceManager({ NOTIFY_SOCKET: place() }, log);
  await manager.ready();
  expect(receiver.take()).toEqual(["READY=1"]);
  await manager.stopping();
  expect(receiver.take()).toEqual(["STOPPING=1"]);
  expect(errors).toEqual([]);
});

onLinux("a long start gets more time until it no longer needs it", async () => {
  const socket = new DatagramReceiver(places.file());
  receiver = socket;
  const end = new ServiceManager({ NOTIFY_SOCKET: places.file() }, log).extendStart(10);
  await until("a request for more time", () => socket.take().includes("EXTEND_TIMEOUT_USEC=90000000"));
  end();
  socket.take();
  await new Promise((resolve) => setTimeout(resolve, 50));
  expect(socket.take()).toEqual([]);
});

onLinux("the watchdog gets signs of life, except while the event loop is blocked", async () => {
  const socket = new DatagramReceiver(places.file());
  receiver = socket;
  const env = { NOTIFY_SOCKET: places.file(), WATCHDOG_USEC: "100000", WATCHDOG_PID: String(process.pid) };
  await new ServiceManager(env, log).ready();
  await until("signs of life", () => socket.take().includes("WATCHDOG=1"));
  const endAt = performance.now() + 300;
  while (performance.now() < endAt);
  expect(socket.take()).toEqual([]);
  await until("signs of life", () => socket.take().includes("WATCHDOG=1"));
});

onLinux("a socket that does not exist or cannot be used is reported", async () => {
  await new ServiceManager({ NOTIFY_SOCKET: join(directory, "none") }, log).ready();
  await new ServiceManager({ NOTIFY_SOCKET: "vsock:2:1" }, log).ready();
  expect(errors).toEqual([
    expect.stringMatching(/^failed to notify systemd for readiness: ENOENT: .*none$/),
    expect.stringContaining("vsock:2:1 is no Unix socket"),
  ]);
});
