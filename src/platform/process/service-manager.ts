import { setTimeout as pause } from "node:timers/promises";
import type { Logger } from "../logging/log.ts";
import { openUnixDatagrams, type UnixDatagrams } from "../network/unix-datagrams.ts";

/** Retries while the queue of systemd is full. */
const TRIES = 50;
const RETRY_MS = 100;

/** systemd waits at least this long after each request for more time. */
const EXTENSION_MS = 90_000;
const EXTEND_EVERY_MS = 20_000;

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Tells systemd about the state of this process, with the protocol of sd_notify. Without a service manager, all methods
 * do nothing. A failure is logged, because systemd may then end this process.
 */
export class ServiceManager {
  readonly #path: string;
  readonly #watchdogMs: number | undefined;
  readonly #log: Logger;
  #socket: Promise<UnixDatagrams> | undefined;

  constructor(env: Environment, log: Logger) {
    this.#path = env["NOTIFY_SOCKET"] ?? "";
    this.#watchdogMs = watchdogInterval(env);
    this.#log = log;
  }

  /**
   * Asks for more time while a long start makes progress, because units that were written for etcd allow only 90 seconds.
   * Returns a function that ends this.
   */
  extendStart(everyMs = EXTEND_EVERY_MS): () => void {
    if (this.#path === "") return () => undefined;
    const extension = `EXTEND_TIMEOUT_USEC=${EXTENSION_MS * 1_000}`;
    const timer = setInterval(() => this.#send(extension, "failed to ask systemd for more time"), everyMs);
    return () => clearInterval(timer);
  }

  /** This process is ready. From now on, the watchdog gets signs of life while the event loop runs. */
  async ready(): Promise<void> {
    if (this.#path === "") return;
    this.#log.info({}, "notifying init daemon");
    if (!(await this.#send("READY=1", "failed to notify systemd for readiness"))) return;
    this.#log.info({}, "successfully notified init daemon");
    if (this.#watchdogMs === undefined) return;
    // Twice per interval, as systemd advises.
    const timer = setInterval(() => this.#send("WATCHDOG=1", "failed to notify the watchdog"), this.#watchdogMs / 2);
    timer.unref();
  }

  async stopping(): Promise<void> {
    if (this.#path !== "") await this.#send("STOPPING=1", "failed to notify systemd of the stop");
  }

  async #send(state: string, failure: string): Promise<boolean> {
    try {
      this.#socket ??= openUnixDatagrams(this.#path);
      await sendPatiently(await this.#socket, Buffer.from(state));
      return true;
    } catch (error) {
      this.#log.error({ "notify-socket": this.#path, error }, failure);
      return false;
    }
  }
}

async function sendPatiently(socket: UnixDatagrams, data: Buffer): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      socket.send(data);
      return;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN" || tries === TRIES) throw error;
    }
    await pause(RETRY_MS);
  }
}

/** Undefined if systemd does not watch this process. */
function watchdogInterval(env: Environment): number | undefined {
  const ms = Number(env["WATCHDOG_USEC"]) / 1_000;
  const pid = env["WATCHDOG_PID"] ?? "";
  return ms > 0 && (pid === "" || Number(pid) === process.pid) ? ms : undefined;
}
