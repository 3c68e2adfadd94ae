import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { MemberFlags } from "./member-flags.ts";

/** The directory of a test cluster. */
export interface TestDirectory {
  /** Undefined if the data is in memory. */
  readonly path: string | undefined;
  /** Removes a temporary directory. A directory that the program has named remains. */
  release(): Promise<void>;
}

/** Members write the certificates that they generate into their data directory, which then cannot be in memory. */
export async function testDirectory(dataDir: string | undefined, flags: MemberFlags): Promise<TestDirectory> {
  const needsFiles = flags.autoTls === true || flags.peerAutoTls === true;
  if (dataDir !== undefined || !needsFiles) return { path: dataDir, release: () => Promise.resolve() };
  const path = await mkdtemp(join(tmpdir(), "quorate-test-cluster-"));
  return { path, release: () => rm(path, { recursive: true, force: true }) };
}
