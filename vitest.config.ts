import { readFileSync } from "node:fs";
import { defineConfig } from "vitest/config";
import { failedTests } from "./scripts/test/failed-tests.ts";
import { projectFiles } from "./test/support/project-files.ts";

// Settings in the user's shell, such as the ETCDCTL_ENDPOINTS of the README, must not change what the tests do.
for (const name of Object.keys(process.env)) {
  if (/^ETCD(CTL)?_/.test(name) && name !== "ETCD_BIN") Reflect.deleteProperty(process.env, name);
}

/**
 * A new process and its imports cost more than most files of unit tests. So these share processes, except those that replace
 * modules, timers or globals, measure the heap, or rely on a hook in an imported module, which only its first importer gets.
 */
const sharing = projectFiles(
  /^test\/(api|bench|cli|client-port|config|console|datadir|member|peer|platform|proto|raft|replica|services|simulator\/checkers|state|storage|watch)\/[^.]*\.test\.ts$/,
).filter(
  (file) =>
    !/vi\.(mock|doMock|useFakeTimers|stub)|garbage\.ts|process-memory\.ts|mvcc-fixtures\.ts/.test(
      readFileSync(new URL(file, import.meta.url), "utf8"),
    ),
);

const LONG = "test/**/*.long.test.ts";
// With THOROUGH, seeded tests are many times larger.
const testTimeout = process.env.THOROUGH === "1" ? 600_000 : 120_000;
const patient = { testTimeout, hookTimeout: 120_000, expect: { poll: { timeout: 60_000 } } };

export default defineConfig({
  test: {
    projects: [
      { test: { ...patient, name: "alone", include: ["test/**/*.test.ts"], exclude: [...sharing, LONG] } },
      // These run next to installations and builds, which can take most of the machine.
      { test: { ...patient, name: "long", include: [LONG], testTimeout: 600_000, hookTimeout: 600_000 } },
      { test: { ...patient, name: "shared", include: sharing, isolate: false } },
    ],
    reporters: ["default", failedTests],
    // Most tests also wait for their members.
    maxWorkers: 4,
  },
});
