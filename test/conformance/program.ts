/** Checks, builds and runs the Go program of this folder. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Cluster } from "../support/cluster.ts";
import { type Outcome, outcomeOf } from "./verdict.ts";

const SUITE = "k8s.io/apiserver/pkg/storage/testing";
/** The suite imports these large packages, but no test uses them. They compile faster without optimization. */
const UNUSED = ["informers", "kubernetes", "listers"].map((name) => `k8s.io/client-go/${name}/...`);
/** With -trimpath, Go shares compiled packages with the builds of etcd. */
const GO_FLAGS = ["-buildvcs=false", "-trimpath", ...UNUSED.map((name) => `-gcflags=${name}=-N -l -dwarf=false`)];

export interface Program {
  readonly path: string;
  /** Of the module k8s.io/apiserver. */
  readonly version: string;
  /** The functions of Kubernetes' suite whose names begin with "Run". */
  readonly exported: readonly string[];
  readonly cases: readonly string[];
}

export async function buildProgram(directory: string, signal: AbortSignal): Promise<Program> {
  const run = async (command: string, ...words: string[]): Promise<string> =>
    (await promisify(execFile)(command, words, { cwd: import.meta.dirname, signal })).stdout.trim();
  const unformatted = await run(join(await run("go", "env", "GOROOT"), "bin", "gofmt"), "-l", ".");
  if (unformatted !== "") throw new Error(`run gofmt -w test/conformance, which changes:\n${unformatted}`);
  await run("go", "vet", ...GO_FLAGS, ".");
  const path = join(directory, "conformance");
  await run("go", "test", ...GO_FLAGS, "-vet=off", "-ldflags=-w", "-c", "-o", path, ".");
  const suite: { Dir: string; GoFiles: string[]; Module: { Version: string } } = JSON.parse(
    await run("go", "list", "-json=Dir,GoFiles,Module", SUITE),
  );
  const exported = suite.GoFiles.flatMap(
    (file) => readFileSync(join(suite.Dir, file), "utf8").match(/(?<=^func )Run\w+/gm) ?? [],
  );
  return { path, version: suite.Module.Version, exported, cases: (await run(path, "-cases")).split("\n") };
}

/** Runs one case on a cluster without keys. The client uses only `endpoints`. */
export async function runCase(
  program: Program,
  name: string,
  cluster: Cluster,
  endpoints: readonly string[],
  signal: AbortSignal,
): Promise<Outcome> {
  const leader = await cluster.leader();
  // Some subtests wait only 150 ms for an event. Writes of parallel subtests can delay it for longer, also on etcd.
  const words = ["-test.v", "-test.timeout=3m", "-test.parallel=1", `-case=${name}`];
  words.push(`-endpoints=${endpoints.join(",")}`);
  const { output, succeeded } = await new Promise<{ output: string; succeeded: boolean }>((resolve) => {
    execFile(program.path, words, { signal, maxBuffer: 2 ** 26 }, (error, stdout, stderr) =>
      resolve({ output: stdout + (error?.message ?? stderr), succeeded: error === null }),
    );
  });
  signal.throwIfAborted();
  // The client retries on the other members, so a test can pass although a member has crashed.
  if (cluster.members.some((member) => !member.running)) return outcomeOf(`${output}\nA member has ended.`, false);
  return outcomeOf(output, succeeded, (await cluster.leader()) === leader ? leader.endpoint : undefined);
}
