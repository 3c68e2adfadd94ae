/** `npm run bench`: installs the build and the tools that bench/main.ts or bench/limits.ts needs, and starts it. */
import { ensure, ensureTools, runToItsEnd, say } from "../ensure.mjs";

ensure();
const words = process.argv.slice(2);
if (words.includes("--limits")) {
  const names = words.filter((word) => word !== "--limits");
  for (const [name, tool] of Object.entries({ distance: "any etcd", report: "chromium" })) {
    if (names.length === 0 || names.includes(name)) await ensureTools([tool], say);
  }
  runToItsEnd(process.execPath, ["--import", "tsx", "bench/limits.ts", ...names]);
} else {
  // bench/main.ts knows whether this run needs etcd.
  if (!words.includes("--help")) await ensureTools(["any etcd"], say);
  runToItsEnd(process.execPath, ["--import", "tsx", "bench/main.ts", ...words]);
}
