/** `npm run bench`: installs the packages and the Node that ships, builds with that Node, and starts bench/requests.ts. */
import { delimiter, join } from "node:path";
import { ensurePackages, ensureTools, root, run, runToItsEnd } from "../ensure.mjs";

const words = process.argv.slice(2);
ensurePackages();
if (!words.includes("--help")) {
  await ensureTools(["shipped node", "newest etcd"]);
  // The installer of etcd has unpacked Go there, if the machine has none.
  process.env.PATH += `${delimiter}${join(root, ".tools/go/usr/lib/go-1.24/bin")}`;
  run("node", ["--input-type=module", "--eval", "(await import('./scripts/ensure.mjs')).build()"]);
}
runToItsEnd("node", ["--import", "tsx", "bench/requests.ts", ...words]);
