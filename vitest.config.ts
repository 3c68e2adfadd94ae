import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";
import { failedTests } from "./scripts/test/failed-tests.ts";
import { SHARING } from "./scripts/test/suite-files.ts";

// Settings in the user's shell, such as the ETCDCTL_ENDPOINTS of the README, must not change what the tests do.
for (const name of Object.keys(process.env)) {
  if (/^ETCD(CTL)?_/.test(name) && name !== "ETCD_BIN") Reflect.deleteProperty(process.env, name);
}

const LONG = "test/**/*.{ci,long,release,soak}.test.ts";
const common = {
  // With THOROUGH, seeded tests are many times larger.
  testTimeout: process.env.THOROUGH === "1" ? 600_000 : 120_000,
  hookTimeout: 120_000,
  expect: { poll: { timeout: 60_000 } },
  setupFiles: ["scripts/test/cpu-time.ts"],
  // Each suite has a vitest of its own, which would compile the same sources again.
  experimental: { fsModuleCache: true },
};

export default defineConfig({
  test: {
    projects: [
      { test: { ...common, name: "alone", include: ["test/**/*.test.ts"], exclude: [...SHARING, LONG] } },
      // Some of these install packages or build the last release.
      { test: { ...common, name: "long", include: [LONG], testTimeout: 600_000, hookTimeout: 600_000 } },
      { test: { ...common, name: "shared", include: SHARING, isolate: false } },
    ],
    globalSetup: ["scripts/test/fresh-build.ts"],
    reporters: ["default", failedTests],
    maxWorkers: Number(process.env.TEST_WORKERS ?? availableParallelism()),
  },
});
