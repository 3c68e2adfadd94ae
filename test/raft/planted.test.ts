import { mkdtemp, readFile, rm } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { bundle } from "../simulator/mutants/bundle.ts";

const load = createRequire(import.meta.url);

/** The simulator's plans do not reach this mistake, because several rare conditions must meet. A script creates them. */
const mutant = {
  name: "stands-before-applying-the-change",
  file: "raft/election.ts",
  from: ` &&\n    lastConfChangeBetween(log, log.applied + 1, log.commit) === 0`,
  to: "",
  why: "A candidate counts votes by a membership that is two changes behind.",
};
const script = new URL("scripts/an-unapplied-change-elects-no-second-leader.txt", import.meta.url);

test("a script finds the mutant stands-before-applying-the-change", async () => {
  const source = await readFile(script, "utf8");
  const directory = await mkdtemp(join(tmpdir(), "quorate-planted-"));
  const runIn = async (name: string, mistake: typeof mutant | undefined): Promise<string> => {
    const path = join(directory, `${name}.cjs`);
    await bundle("test/raft/interpreter.ts", mistake, path);
    return (load(path) as typeof import("./interpreter.ts")).runScript(source);
  };
  try {
    expect(await runIn("original", undefined)).toBe(source);
    await expect(runIn("planted", mutant)).rejects.toThrow("expect leader n3: expected n3, found n1 n3");
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
});
