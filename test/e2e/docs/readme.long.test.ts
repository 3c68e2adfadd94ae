import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { isFree } from "../../../src/embed/free-ports.ts";
import { block, runRecorded, testThatBlocksRan } from "../../manual/blocks.ts";
import { ForegroundJob, freeBasePort, READY } from "../../manual/foreground-job.ts";
import { quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { until } from "../../support/until.ts";
import { cloneInto, succeed } from "../packages/packed.ts";

let directory: string;
let clone: string;
let base: number;

const started: ForegroundJob[] = [];
function start(args: readonly string[]): ForegroundJob {
  const running = new ForegroundJob(clone, block("npm start"), ["--", ...args]);
  started.push(running);
  return running;
}

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "quorate-readme-"));
  clone = cloneInto(directory);
  base = await freeBasePort();
});

// A test that fails must not leave its cluster on the ports of the next one.
afterEach(() => Promise.all(started.splice(0).map((running) => running.end())));

afterAll(async () => {
  await rm(directory, { recursive: true, force: true });
});

async function type(text: string): Promise<string> {
  return (await succeed(clone, "bash", "-eu", "-o", "pipefail", "-c", text)).stdout;
}

/** The first test installs and builds for the others. test/manual runs the commands that need no clone. */
describe("a clean clone", () => {
  test("npm start installs, builds and runs three members; its hint works; Ctrl-C stops them; the next start finds their data", async () => {
    expect(existsSync(join(clone, "node_modules"))).toBe(false);
    const first = start(["--base-port", String(base)]);
    await runRecorded(block("npm start"), () => first.until(READY));
    const printed = first.output.slice(first.output.indexOf("Starting"));
    const endpoints = [base, base + 20_000, base + 30_000].map((port) => `127.0.0.1:${port}`);
    expect(printed.replace(/ +leader$/m, "")).toBe(`Starting 3 members. Logs: data/quorate*.log

Quorate is ready.
  quorate1  ${endpoints[0]}
  quorate2  ${endpoints[1]}
  quorate3  ${endpoints[2]}

Try in another terminal:
  export ETCDCTL_ENDPOINTS=${endpoints.join()}
  bin/quorate put greeting hello && bin/quorate get greeting
  bin/quorate console    # shows the cluster in the browser

Ctrl-C stops the cluster and keeps its data.
`);
    expect(printed.match(/ leader$/gm)).toHaveLength(1);
    expect(Math.max(...printed.split("\n").map(({ length }) => length))).toBeLessThanOrEqual(80);
    expect(readFileSync(join(clone, "data", "quorate3.log"), "utf8")).toContain("ready to serve client requests");

    const [hint = ""] = /export .*\n.*/.exec(printed) ?? [];
    expect(await type(hint)).toBe("OK\ngreeting\nhello\n");

    await first.ctrlC();
    expect(first.output).toMatch(/Stopping \d members?\.\nStopped\.\n/);

    const second = start(["--base-port", String(base)]);
    await second.until(READY);
    const found = await run(quorate, [`--endpoints=127.0.0.1:${base}`, "get", "greeting", "--print-value-only"]);
    expect(found.stdout).toBe("hello\n");
    await second.ctrlC();
    expect(second.output).toMatch(/Stopping \d members?\.\nStopped\.\n/);
  });

  test("npm start -- --members 1 --data-dir ./one --base-port ...; reports a port in use", async () => {
    const one = start(["--members", "1", "--data-dir", "./one", "--base-port", String(base)]);
    await one.until(READY);
    expect(existsSync(join(clone, "one", "quorate1"))).toBe(true);
    const again = start(["--members", "1", "--data-dir", "./two", "--base-port", String(base)]);
    expect(await again.exit).toBe(1);
    expect(again.output).toContain(`port ${base}, ${base + 1} of 127.0.0.1 is in use.`);
    await one.ctrlC();
    expect(one.output).toMatch(/Stopping \d members?\.\nStopped\.\n/);
  });

  test.each([
    ["SIGTERM", "npm"],
    ["SIGINT", "npm"],
    ["SIGHUP", "group"],
    ["SIGTERM", "program"],
  ] as const)("%s to the %s of npm start stops its members", async (signal, to) => {
    const one = start(["--members", "1", "--data-dir", "./one", "--base-port", String(base)]);
    await one.until(READY);
    await one.signal(signal, to);
    await one.until("Stopping 1 member.\nStopped.\n");
    expect([await isFree(base), await isFree(base + 1)]).toEqual([true, true]);
  });

  test("when npm start is killed, its members stop by themselves, and the next start finds their data", async () => {
    const args = ["--members", "1", "--data-dir", "./one", "--base-port", String(base)];
    const killed = start(args);
    await killed.until(READY);
    await killed.signal("SIGKILL", "group");
    await until("the member stops", async () => (await isFree(base)) && (await isFree(base + 1)));
    const again = start(args);
    await again.until(READY);
    await again.ctrlC();
  });

  test("npm start -- --verbose prints the logs, and stops when its output is closed", async () => {
    const args = ["start", "--", "--verbose", "--members", "1", "--data-dir", "./one", "--base-port", String(base)];
    const piped = await run("bash", ["-c", `cd ${clone} && npm ${args.join(" ")} | head -n 6; echo ended`], {
      timeoutMs: 120_000,
    });
    expect(piped.stdout).toMatch(/quorate1 \| [\s\S]*\nended\n$/);
    expect([await isFree(base), await isFree(base + 1)]).toEqual([true, true]);
  });

  test("scripts/kill-leader.sh kills the leader, and npm start starts it again", async () => {
    const none = await run(join(clone, "scripts", "kill-leader.sh"), ["--local"]);
    expect([none.code, none.stderr]).toEqual([1, "no cluster runs here: npm start, or docker compose up\n"]);
    const three = start(["--base-port", String(base)]);
    await three.until(READY);
    const killed = await run(join(clone, "scripts", "kill-leader.sh"), ["--local"], { timeoutMs: 90_000 });
    expect(killed.stdout).toMatch(
      /^killed (quorate\d), the leader of term \d+\nquorate\d leads term \d+ and answers after [\d.]+ s\nnpm start starts \1 again 5 s after it has stopped\n$/,
    );
    const name = killed.stdout.split(/[ ,]/)[1];
    await three.until(`${name} was killed (SIGKILL). It starts again in 5 s.\n`);
    await three.until(new RegExp(`${name} is ready again\\. The leader is quorate\\d\\.`));
    const json = await run(join(clone, "scripts", "kill-leader.sh"), ["--json"], { timeoutMs: 90_000 });
    expect(JSON.parse(json.stdout)).toMatchObject({ killed: expect.any(String), leader: expect.any(String) });
    await three.ctrlC();
    expect(three.output).toMatch(/Stopping \d members?\.\nStopped\.\n/);
  });

  test("npm start names the reason why a member cannot start", async () => {
    mkdirSync(join(clone, "broken"));
    writeFileSync(join(clone, "broken", "quorate1"), "a file in place of the data directory");
    const broken = start(["--members", "1", "--data-dir", "./broken", "--base-port", String(base)]);
    expect(await broken.exit).toBe(1);
    expect(broken.output).toMatch(
      /quorate1 stopped: .*ENOTDIR.*\nSee broken\/quorate1\.log, .*\nNo member runs any more\.\n/,
    );
  });

  test("npm ci && npm run build, bin/quorate --version, --help", async () => {
    const output = await runRecorded(block("npm ci && npm run build"), type);
    expect(output).toContain("etcd Version: 3.6.14");
    expect(output).toContain("Usage: quorate [flags]");
  });

  test("npm test, for one file", async () => {
    const oneFile = (text: string) => type(`NO_COLOR=1 UPDATE_SCRIPTS=1 ${text} -- test/raft/scripts.test.ts`);
    expect(await runRecorded(block("npm test"), oneFile)).toMatch(/Test Files +1 passed/);
  });

  test("the commands for contributors change nothing in the clone", async () => {
    // The last two touch source files, so a later command would build again.
    for (const command of [
      "npm run simulate -- --seed 57",
      "node --import tsx scripts/test/facts.ts",
      "node scripts/test/oracle.mjs --from 1 --seeds 2 --ops 100",
      "npm run format",
      "npm run generate",
    ]) {
      await type(command);
    }
    expect(
      execFileSync("git", ["status", "--porcelain", "--untracked-files=no"], { cwd: clone, encoding: "utf8" }),
    ).toBe("");
  }, 600_000);
}, 900_000);

testThatBlocksRan(import.meta.url);
