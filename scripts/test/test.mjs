/**
 * `npm test`: installs what is missing (packages, the build, and on Debian etcdctl and etcd), then runs the static
 * checks and all tests but the long ones (npm run test:long). Arguments after `--` go to vitest: npm test -- test/raft
 */
import { join } from "node:path";
import { ensure, ensureChromium, ensureEtcd, ensurePrometheus, root, run, say } from "../ensure.mjs";

ensure();

ensureEtcd();

const vitest = (...words) => run(join(root, "node_modules", ".bin", "vitest"), ["run", ...words]);
const words = process.argv.slice(2);
if (words.some((word) => word.includes("long.test") || word.includes("alerts"))) ensurePrometheus();
if (words.some((word) => word === ".long.test.ts" || /test\/(report|console)/.test(word))) ensureChromium();
if (words.length === 1 && words[0] === ".long.test.ts") {
  vitest("--exclude", "test/timing/**", ...words);
  say("now the suites that measure time, with the machine to themselves");
  vitest("--no-file-parallelism", "test/timing/distance", "test/timing/client-load");
} else if (words.length > 0) vitest(...words);
else {
  run("npm", ["run", "--silent", "check"]);
  const separate = ["test/timing/**", "test/docker/**", "test/release/**", "**/*.long.test.ts"];
  vitest(...separate.flatMap((pattern) => ["--exclude", pattern]));
  say("now the suites that measure time, with the machine to themselves");
  vitest("--no-file-parallelism", "--exclude", "**/*.long.test.ts", "test/timing");
}
