/** An idle cluster uploads nothing. Its leader rewrites the heartbeat, so that a site without a link to it can see that it runs. */
import type { Env } from "../../platform/env.ts";
import { type Archive, BadObjectError, getSmall, putText } from "./archive.ts";
import { randomHex } from "./objects.ts";

const HEARTBEAT = ".pulse/leader";
/** For a heartbeat that is damaged, or has a later format. */
const UNKNOWN_QUIET_MS = 30_000;

export interface ArchiveHeartbeat {
  /** Differs after each write. */
  readonly text: string;
  /** A cluster that works writes the next heartbeat within this time. */
  readonly quietMs: number;
}

/** Allows for one failed write, and for the election of another leader. */
export const quietMsOf = (periodMs: number, electionMs: number): number => Math.ceil(2 * periodMs + 3 * electionMs);

export function writeHeartbeat(archive: Archive, env: Pick<Env, "random">, quietMs: number): Promise<void> {
  return putText(archive, HEARTBEAT, `${quietMs} ${randomHex(env)}\n`);
}

/** Returns undefined if no cluster has written a heartbeat. */
export async function readHeartbeat(archive: Archive): Promise<ArchiveHeartbeat | undefined> {
  try {
    const text = (await getSmall(archive, HEARTBEAT)).toString();
    return { text, quietMs: Number(/^([1-9]\d{2,5}) /.exec(text)?.[1] ?? UNKNOWN_QUIET_MS) };
  } catch (error) {
    if (error instanceof BadObjectError) return undefined;
    throw error;
  }
}
