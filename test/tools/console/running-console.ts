import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { quorate } from "../../support/cluster.ts";
import { freePort } from "../../support/ports.ts";

export interface RunningConsole {
  /** With the token. */
  readonly url: string;
  readonly process: ChildProcess;
  stop(): Promise<void>;
}

/** Starts `quorate console` with these words. */
export async function startConsole(
  words: readonly string[],
  env: NodeJS.ProcessEnv = {},
  program = quorate,
): Promise<RunningConsole> {
  const own = [`--port=${await freePort()}`, ...(env.BROWSER === undefined ? ["--no-browser"] : [])];
  const child = spawn(program, ["console", ...own, ...words], {
    stdio: ["ignore", "pipe", "inherit"],
    env: { ...process.env, ...env },
  });
  const kill = (): boolean => child.kill();
  process.once("exit", kill);
  const exited = once(child, "exit").finally(() => process.off("exit", kill));
  const [line] = await Promise.race([once(createInterface(child.stdout), "line"), exited]);
  const url = /http:\S+/.exec(String(line))?.[0];
  if (url === undefined) throw new Error(`quorate console has printed no address: ${line}`);
  const stop = async (): Promise<void> => {
    kill();
    await exited;
  };
  return { url, process: child, stop };
}
