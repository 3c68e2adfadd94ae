/** Runs the program of `lock`, so that none of its processes works when another client can have the lock. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import type { Turn } from "../../../../client/turn.ts";
import { abortable } from "../../../../platform/abortable.ts";
import type { Call } from "../../connection/on-cluster.ts";
import { CommandFailure, Exit, messageOf } from "../../failure.ts";
import { startProgram } from "../../terminal/child-program.ts";
import type { Holding } from "../holding.ts";
import { JobProcesses } from "./job-processes.ts";
import { SignalRelay } from "./signal-relay.ts";
import { Watchdog } from "./watchdog.ts";

interface Job {
  readonly words: readonly string[];
  readonly holding: Holding;
  readonly turn: Turn;
  readonly interrupted: AbortSignal;
}

/** The exit code is that of the program. A program that ends by itself may leave others running, such as a service. */
export async function runJob(
  { words, holding, turn, interrupted }: Job,
  { program, input, deps }: Call,
): Promise<void> {
  // Each job has its own name, so that a nested job belongs to both.
  const marker = `QUORATE_JOB_${randomBytes(8).toString("hex")}`;
  const env = { ...process.env, ETCD_LOCK_KEY: turn.key, ETCD_LOCK_REV: String(turn.token), [marker]: "1" };
  const processes = new JobProcesses(marker, deps.err);
  const watchdog = await Watchdog.start(marker);
  const relay = new SignalRelay();
  try {
    holding.onRenewal = () => watchdog.send({ killAt: holding.killAt });
    holding.onRenewal();
    interrupted.throwIfAborted();
    if (holding.signal.aborted) throw lost(holding, "was not started");
    // etcdctl gives its program no input. A password may have come from there, with a part of the rest.
    const child = startProgram(words, env, { passesInput: program === "quorate" && !input.isReadByLine });
    const exited = once(child, "exit");
    // The program could not be started, and the promise rejects with the reason.
    if (child.pid === undefined) return void (await exited);
    watchdog.send({ pid: child.pid });
    relay.start(processes, child.pid);
    processes.list(child.pid);
    // The only rejection is the loss of the lock.
    await abortable(Promise.race([exited, watchdog.ended]), holding.signal).catch(() => undefined);
    const { exitCode, signalCode } = child;
    const isLost = holding.signal.aborted;
    if (isLost || exitCode === null || relay.wasInterrupted) await processes.end(() => holding.killAt);
    if (isLost) throw lost(holding, "was stopped");
    if (signalCode !== null) throw new CommandFailure(Exit.failed, `signal: ${signalCode}`);
    if (exitCode === null)
      throw new CommandFailure(Exit.failed, "the program was stopped, because its watchdog process has ended");
    if (exitCode !== 0) throw new CommandFailure(exitCode, `exit status ${exitCode}`);
  } finally {
    relay.close();
    await watchdog.dismiss();
  }
}

const lost = ({ signal }: Holding, outcome: string): CommandFailure =>
  new CommandFailure(Exit.failed, `the lock is lost, so the program ${outcome}: ${messageOf(signal.reason)}`);
