/** An idle cluster uploads nothing. Its leader rewrites the pulse, so that a site without a link to it can see that it runs. */
import type { Env } from "../../platform/env.ts";
import { type Archive, BadObjectError, getSmall, putText } from "./archive.ts";
import { randomHex } from "./objects.ts";

const PULSE = ".pulse/leader";
/** For a pulse that is damaged, or has a later format. */
const UNKNOWN_QUIET_MS = 30_000;

export interface Pulse {
  /** Differs after each write. */
  readonly text: string;
  /** A cluster that works writes the next pulse within this time. */
  readonly quietMs: number;
}

/** Allows for one failed write, and for the election of another leader. */
export const quietMsOf = (periodMs: number, electionMs: number): number => Math.ceil(2 * periodMs + 3 * electionMs);

export function writePulse(archive: Archive, env: Pick<Env, "random">, quietMs: number): Promise<void> {
  return putText(archive, PULSE, `${quietMs} ${randomHex(env)}\n`);
}

/** Returns undefined if no cluster has written a pulse. */
export async function readPulse(archive: Archive): Promise<Pulse | undefined> {
  try {
    const text = (await getSmall(archive, PULSE)).toString();
    return { text, quietMs: Number(/^([1-9]\d{2,5}) /.exec(text)?.[1] ?? UNKNOWN_QUIET_MS) };
  } catch (error) {
    if (error instanceof BadObjectError) return undefined;
    throw error;
  }
}
