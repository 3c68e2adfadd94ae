import { defineConfig } from "vitest/config";

// Settings in the user's shell, such as the ETCDCTL_ENDPOINTS of the README, must not change what the tests do.
for (const name of Object.keys(process.env)) {
  if (/^ETCD(CTL)?_/.test(name) && name !== "ETCD_BIN") Reflect.deleteProperty(process.env, name);
}

export default defineConfig({
  test: {
    include: ["test/**/*.test.ts"],
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 60_000 } },
    maxWorkers: 3,
  },
});
