import { rmSync, writeFileSync } from "node:fs";
import type { MemberProcess } from "./cluster.ts";

/** The environment of members whose disks can hang. */
export const MAY_HANG = { NODE_OPTIONS: `--import=${new URL("hanging-disk.mjs", import.meta.url).href}` };

/** Lets the writes of the member's log wait, or those to paths with `pathPart`. Returns a function that lets them go on. */
export function hangDisk({ dataDir }: MemberProcess, pathPart = ""): () => void {
  const marker = `${dataDir}.hangs`;
  writeFileSync(marker, pathPart);
  return () => rmSync(marker);
}
