/**
 * Provides memory that is aligned to a page. Writes that bypass the page cache need it, and a Buffer is not always
 * aligned.
 *
 * The memory comes from WebAssembly, because V8 allocates that in whole pages. Nothing else of WebAssembly is used. If
 * the memory is not aligned after all, the system refuses the write, and the caller uses another method.
 */
import { assert } from "../../raft/assert.ts";

/** The page size of WebAssembly. */
const PAGE_BYTES = 1 << 16;
/**
 * Enough for the largest write of the log, wherever in a block it begins. Pages that are never written to take no
 * memory.
 */
const AREA_BYTES = (4 << 20) + PAGE_BYTES;

declare const WebAssembly:
  | { readonly Memory: new (size: { initial: number; maximum: number }) => { readonly buffer: ArrayBuffer } }
  | undefined;

/** Areas for reuse. Each takes a lot of address space, so no more are allocated than are in use at the same time. */
const idle: Buffer[] = [];
let isRefused = false;

/**
 * Returns AREA_BYTES with arbitrary content. Returns undefined if the process runs without WebAssembly or has not
 * enough address space.
 */
export function takeArea(): Buffer | undefined {
  const area = idle.pop();
  if (area !== undefined || isRefused || typeof WebAssembly === "undefined") return area;
  const pages = AREA_BYTES / PAGE_BYTES;
  try {
    return Buffer.from(new WebAssembly.Memory({ initial: pages, maximum: pages }).buffer);
  } catch {
    // V8 could not reserve the address space. Do not try again, because each attempt takes long.
    isRefused = true;
    return undefined;
  }
}

/** The caller must not use the area afterwards. */
export function releaseArea(area: Buffer): void {
  assert(!idle.includes(area), "memory was released twice");
  idle.push(area);
}
