import { beforeEach } from "vitest";
import type { KeyEvent, Mvcc } from "../../storage/mvcc/mvcc.ts";
import { createMvccRestore } from "../../storage/mvcc/restore.ts";
import { restoreMvcc } from "../../storage/mvcc-walk.ts";
import { createMemoryBackend, type MemoryBackend } from "../support/memory-backend.ts";

/** The store of the current test. */
export let backend: MemoryBackend;
export let mvcc: Mvcc;

export function reset(): void {
  backend = createMemoryBackend();
  mvcc = createMvccRestore(backend).finish().mvcc;
}

beforeEach(reset);

/** Loses the changes that were not flushed. Returns the leases of the keys. */
export async function crash(): Promise<ReadonlyMap<string, bigint>> {
  backend = backend.crash();
  const restored = await restoreMvcc(backend);
  mvcc = restored.mvcc;
  return restored.leased;
}

export async function restart(): Promise<void> {
  await backend.flush();
  await crash();
}

export function change(write: () => void): readonly KeyEvent[] {
  mvcc.beginChange();
  write();
  return mvcc.endChange().events;
}

export function put(key: string, value: string): readonly KeyEvent[] {
  return change(() => mvcc.put(key, Buffer.from(value), 0n));
}

export function del(key: string, end = ""): readonly KeyEvent[] {
  return change(() => mvcc.deleteRange(key, end));
}
