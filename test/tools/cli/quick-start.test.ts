/** Checks the reasons for which commands are quick, without measuring time. `npm run bench` measures it. */
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { scriptedMember } from "../../client/scripted-member.ts";
import { quorate } from "../../support/cluster.ts";
import { patient, run } from "../../support/etcdctl.ts";

const probe = fileURLToPath(new URL("start-probe.cjs", import.meta.url));

/** Each takes a millisecond or more. grpc-js, the stores and the settings of members all load one of them. */
const HEAVY = [
  "crypto",
  "dns",
  "fs/promises",
  "http",
  "http2",
  "os",
  "perf_hooks",
  "readline",
  "tls",
  "v8",
  "worker_threads",
  "zlib",
];

test.each([["get a"], ["put a b"], ["endpoint health"], ["get a --user=ann:secret"]])(
  "`%s` comes from the code cache, and loads no heavy module",
  async (line) => {
    await using member = await scriptedMember(() => "answer");
    const words = [...line.split(" "), `--endpoints=${member.address}`, ...patient];
    const { code, stderr } = await run(quorate, words, { env: { NODE_OPTIONS: `--require ${JSON.stringify(probe)}` } });
    expect(code, stderr).toBe(0);
    const { caches, modules } = JSON.parse(stderr);
    expect(caches).toMatchObject([{ isRejected: false }]);
    expect(caches[0].missingBytes).toBeLessThan(10_000);
    expect(modules).toContain("net");
    expect(HEAVY.filter((name) => modules.includes(name))).toEqual([]);
  },
);
