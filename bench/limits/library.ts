import { execFile } from "node:child_process";
import { cp, mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { Etcd3 } from "etcd3";
import { root, startCluster } from "../../test/support/cluster.ts";
import { median } from "../judge.ts";
import { durationMs, type Figure, type Figures, inMs } from "./figure.ts";

const built = createRequire(import.meta.url);
const execute = promisify(execFile);
const ROUNDS = 11;
const MEASURED_MS = 700;
const AT_A_TIME = 100;
/** The disk of the member limits puts, so both clients can be equally fast. The median still differs by some percent then. */
const NOISE = 0.05;

type Call = () => Promise<unknown>;

async function msPerCall(call: Call): Promise<number> {
  const start = performance.now();
  let done = 0;
  const repeat = async (): Promise<void> => {
    for (; performance.now() - start < MEASURED_MS; done++) await call();
  };
  await Promise.all(Array.from({ length: AT_A_TIME }, repeat));
  return (performance.now() - start) / done;
}

/** Only neighbouring measurements are compared, because the speed of a machine changes. */
async function compare(name: string, ours: Call, theirs: Call): Promise<Figure> {
  const ratios: number[] = [];
  await msPerCall(ours);
  await msPerCall(theirs);
  for (let round = 0; round < ROUNDS; round++) {
    const isFirst = round % 2 === 0;
    const first = await msPerCall(isFirst ? ours : theirs);
    const second = await msPerCall(isFirst ? theirs : ours);
    ratios.push(isFirst ? first / second : second / first);
  }
  return { name: `time of ${name}, relative to etcd3`, value: median(ratios), limit: 1 + NOISE, unit: "times" };
}

export async function* client(): Figures {
  const { connect }: typeof import("../../src/client/exports.ts") = built("quorate/client");
  const cluster = await startCluster(1);
  const ours = connect(cluster.endpoints);
  const theirs = new Etcd3({ hosts: cluster.endpoints });
  try {
    const value = "v".repeat(256);
    yield compare(
      "puts",
      () => ours.put("key", value),
      () => theirs.put("key").value(value).exec(),
    );
    yield compare(
      "ranges",
      () => ours.get("key"),
      () => theirs.get("key").string(),
    );
    const burst = [join(root, "test/client/burst.mjs"), "quorate/client", ...cluster.endpoints];
    const { stdout } = await execute(process.execPath, burst);
    const { longestTurnMs, allTurnsMs } = JSON.parse(stdout) as { longestTurnMs: number; allTurnsMs: number };
    // A share, because the time of a turn depends on the processor.
    yield {
      name: "longest turn of 100,000 puts at once",
      value: (100 * longestTurnMs) / allTurnsMs,
      limit: 2,
      unit: "%",
    };
  } finally {
    ours.close();
    theirs.close();
    await cluster.destroy();
  }
}

export async function* testing(): Figures {
  const { testCluster }: typeof import("../../src/embed/test-cluster.ts") = built("quorate/testing");
  const starts: number[] = [];
  const resets: number[] = [];
  for (let run = 0; run < 4; run++) {
    const startedAt = performance.now();
    await using cluster = await testCluster({ size: 3 });
    starts.push(performance.now() - startedAt);
    const db = cluster.connect();
    for (let reset = 0; reset < 10; reset++) {
      await Promise.all(Array.from({ length: 20 }, (_, i) => db.put(`k${i}`, "v")));
      resets.push(await durationMs(() => cluster.reset()));
    }
  }
  yield inMs("fastest start of three members", Math.min(...starts), 300);
  yield inMs("fastest reset", Math.min(...resets), 10);
  yield exampleTests();
}

/** Compares the processor time of the tests of examples/service with that of an empty test. */
async function exampleTests(): Promise<Figure> {
  const cwd = await mkdtemp(join(tmpdir(), "quorate-example-"));
  const secondsOf = async (file: string): Promise<number> => {
    const { stdout } = await execute("sh", ["-c", `npm test -- ${file} && times`], { cwd });
    const [, user, system] = /0m(\d+\.\d+)s 0m(\d+\.\d+)s\n$/.exec(stdout) ?? [];
    return Number(user) + Number(system);
  };
  try {
    await cp(join(root, "examples/service"), cwd, {
      recursive: true,
      filter: (path) => !path.endsWith("node_modules"),
    });
    await mkdir(join(cwd, "node_modules"));
    await symlink(root, join(cwd, "node_modules/quorate"));
    await writeFile(join(cwd, "empty.js"), 'import test from "node:test"; test("nothing", () => {});');
    const ratios: number[] = [];
    while (ratios.length < 3) ratios.push((await secondsOf("")) / (await secondsOf("empty.js")));
    return { name: "the example, relative to an empty test", value: median(ratios), limit: 5, unit: "times" };
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}
