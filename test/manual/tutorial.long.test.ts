/** Follows docs/tutorial.md from top to bottom. test/e2e/docs/readme.long.test.ts tests that `npm start` builds a fresh clone. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { root } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";
import { relocate } from "./addresses.ts";
import { block, runRecorded, testThatBlocksRan } from "./blocks.ts";
import { ForegroundJob, freeBasePort, READY } from "./foreground-job.ts";

const PATIENT = { timeout: 90_000, interval: 1_000 };
const DOCTOR_WARNS = 10;

const page = readFileSync(join(root, "docs/tutorial.md"), "utf8");
const remaining = [...page.matchAll(/^```(sh|text)\n([\s\S]*?)\n```$/gm)].map(([, kind, text = ""]) => ({
  kind,
  text,
}));

const base = await freeBasePort();
const places = [0, 20_000, 30_000].map((step) => ({ name: "", client: base + step, peer: base + step + 1 }));
const cwd = mkdtempSync(join(tmpdir(), "quorate tutorial-"));
for (const name of ["bin", "scripts", "package.json"]) symlinkSync(join(root, name), join(cwd, name));

/** Each block has its own shell, which repeats the earlier exports of its terminal. */
const firstTerminal: string[] = [];
const secondTerminal = ["export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s"];
const jobs: ForegroundJob[] = [];

afterAll(async () => {
  await Promise.all(jobs.map((job) => job.end()));
  rmSync(cwd, { recursive: true });
});

function withOwnPorts(text: string): string {
  return text.replaceAll(/127\.0\.0\.1:\d+/g, (address) => relocate(address, places, cwd));
}

/** Removes what depends on the result and the duration of elections. */
function withoutChance(output: string): string {
  return output
    .replaceAll(/(?<=killed |starts |led by )quorate\d|quorate\d(?= leads)|(?<=term |answers after )[\d.]+/g, "X")
    .replaceAll(/(?<=\d) +leader$/gm, "")
    .trimEnd();
}

/** Checks that the block is the next one on the page, and calls `execute` with its script and the output that the page shows. */
function step<T>(text: string, terminal: string[], execute: (script: string, shown: string) => Promise<T>): Promise<T> {
  expect(remaining.shift()).toEqual({ kind: "sh", text });
  const shown = remaining[0]?.kind === "text" ? remaining.shift()?.text : undefined;
  const script = withOwnPorts(["set -eu -o pipefail", ...terminal, text].join("\n"));
  terminal.push(...(text.match(/^export .*/gm) ?? []));
  return runRecorded(text, () => execute(script, withoutChance(withOwnPorts(shown ?? ""))));
}

/** `isExcerpt`: the page shows a part of the output. `waits`: the page says to wait, so the block is repeated until it fits. */
function type(text: string, { isExcerpt = false, waits = false, code = 0 } = {}): Promise<void> {
  return step(text, secondTerminal, (script, shown) => {
    const attempt = async (): Promise<void> => {
      const result = await run("bash", ["-c", `exec 2>&1\n${script}`], { cwd, timeoutMs: 120_000 });
      expect(withoutChance(result.stdout)).toEqual(isExcerpt ? expect.stringContaining(shown) : shown);
      expect(result.code).toBe(code);
    };
    return waits ? vi.waitFor(attempt, PATIENT) : attempt();
  });
}

/** Runs a block whose last command continues until Ctrl-C. */
function begin(text: string, terminal: string[], lastLine: string, args: string[] = []): Promise<ForegroundJob> {
  return step(text, terminal, async (script, shown) => {
    const job = new ForegroundJob(cwd, script, args);
    jobs.push(job);
    await job.until(lastLine);
    expect(withoutChance(job.output)).toContain(shown);
    return job;
  });
}

const startCluster = (text: string) => begin(text, firstTerminal, READY, ["--base-port", String(base)]);

async function stopCluster(cluster: ForegroundJob): Promise<void> {
  await cluster.ctrlC();
  await cluster.until("Stopped.\n");
}

test("each command of the tutorial prints what the page shows", async () => {
  let cluster = await startCluster(block("mkdir -p data/tutorial/archive"));
  await type(block("export ETCDCTL_ENDPOINTS=127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379"));
  await type(block("put /config/theme dark"));
  await type(block("put /config/theme light"));
  const watch = await begin(block("watch --prefix /config/ --rev=3"), secondTerminal, "light\n");
  await watch.ctrlC();

  await type(block("lease grant 20"));
  await type(block("bin/quorate get --prefix / --keys-only"), { waits: true });

  await type(block("put /notes/crash"));
  await cluster.until("is ready again");
  await type(block("bin/quorate doctor"), { isExcerpt: true, waits: true });

  await type(block("data/tutorial/lost-disk"));
  await type(block("bin/quorate doctor"), { isExcerpt: true, waits: true, code: DOCTOR_WARNS });
  await type(block("put /notes/disk"));
  await stopCluster(cluster);
  cluster = await startCluster(block("npm start -- --data-dir data/tutorial"));
  await type(block("data/tutorial/quorate3.log"));

  await type(block("bin/quorate del --prefix /config/"));
  await type(block("--to-revision 4 --yes"), { isExcerpt: true });
  await type(block("bin/quorate get --prefix /"));

  await stopCluster(cluster);
  await type(block("rm -r data/tutorial"));
  expect(readdirSync(join(cwd, "data"))).toEqual([]);
  expect(remaining).toEqual([]);
}, 900_000);

testThatBlocksRan(import.meta.url);
