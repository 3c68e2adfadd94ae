/** Runs each command once in a real process, which has its own bundles, streams and exit code. */
import { expect, test } from "vitest";
import { catalogOf } from "../../../src/tools/cli/catalog.ts";
import { quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { directoryForTest } from "../../support/fixtures.ts";

/** The other commands need a cluster, a file or an argument, and must say so. */
const SUCCEEDING: Readonly<Record<string, readonly string[]>> = { version: [], options: [], completion: ["bash"] };
/** Without these words, the console would serve, and the others would look for the data of a member on this machine. */
const OTHER_WORDS: Readonly<Record<string, readonly string[]>> = {
  console: ["--port=70000"],
  heal: ["--data-dir=none"],
  "force-new-cluster": ["--data-dir=none"],
  "set-voters": ["--data-dir=none"],
};

test.each(catalogOf("quorate"))(
  "$name ends with a result or a message, and without a stack trace",
  async ({ name }) => {
    const cwd = directoryForTest();
    const env = {
      ETCDCTL_ENDPOINTS: `unix://${cwd}/none`,
      ETCDCTL_DIAL_TIMEOUT: "50ms",
      ETCDCTL_COMMAND_TIMEOUT: "50ms",
    };
    const words = [...name.split(" "), ...(SUCCEEDING[name] ?? OTHER_WORDS[name] ?? [])];
    const { code, stdout, stderr } = await run("sh", ["-c", '"$0" "$@" </dev/null', quorate, ...words], { cwd, env });
    expect(stderr).not.toMatch(/^\s+at |TypeError|is not a function|Cannot read prop/m);
    expect(stdout + stderr).not.toBe("");
    expect(code === 0, stderr).toBe(name in SUCCEEDING);
    if (code === 0) expect(stderr).toBe("");
  },
);
