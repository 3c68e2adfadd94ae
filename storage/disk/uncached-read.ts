import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { codeOf } from "../is-error.ts";
import { releaseArea, takeArea } from "./aligned-memory.ts";
import { BLOCK_BYTES } from "./direct-file.ts";

/**
 * Reads from the disk itself (O_DIRECT), because the page cache hides damage until the next reboot. Returns the number of bytes, or
 * undefined if the system or the file system cannot do that.
 */
export async function readUncached(file: FileHandle, into: Uint8Array, position: number): Promise<number | undefined> {
  const area = process.platform === "linux" ? takeArea() : undefined;
  if (area === undefined) return undefined;
  let direct: FileHandle | undefined;
  try {
    direct = await open(`/proc/self/fd/${file.fd}`, constants.O_RDONLY | constants.O_DIRECT);
    let done = 0;
    while (done < into.length) {
      const head = (position + done) % BLOCK_BYTES;
      const wanted = Math.min(area.length, Math.ceil((head + into.length - done) / BLOCK_BYTES) * BLOCK_BYTES);
      const { bytesRead } = await direct.read(area, 0, wanted, position + done - head);
      if (bytesRead <= head) break;
      done += area.copy(into, done, head, bytesRead);
    }
    return done;
  } catch (error) {
    if (direct === undefined || codeOf(error) === "EINVAL") return undefined;
    throw error;
  } finally {
    releaseArea(area);
    await direct?.close();
  }
}
