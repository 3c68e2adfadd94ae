/**
 * Measures how long commands take, next to etcdctl. The programs take turns, so that a busy machine slows down all of them.
 * Needs Linux. Fails if `get` takes more than four times as long as with etcdctl.
 *
 * usage: node --import tsx bench/commands.ts [--runs 100] [PROGRAM...]   after `npm run build`; the default is QUORATE_BIN or bin/quorate
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { isAbsolute, relative, resolve } from "node:path";
import { parseArgs } from "node:util";
import { type Cluster, quorate, startAll, startCluster } from "../test/support/cluster.ts";
import { hasEtcdctl } from "../test/support/etcdctl.ts";
import { Certificates, createSecureCluster } from "../test/support/secure-cluster.ts";
import { machine } from "./machine.ts";

const GOAL = 4;

const { values, positionals } = parseArgs({
  options: { runs: { type: "string", default: "100" } },
  allowPositionals: true,
});
const runs = Number(values.runs);
if (!Number.isSafeInteger(runs) || runs < 1) throw new Error(`--runs must be a positive number, not ${values.runs}`);
if (!hasEtcdctl) throw new Error("etcdctl must be on the PATH: scripts/install/install-etcd.sh builds it");
const programs = ["etcdctl", ...(positionals.length > 0 ? positionals.map((path) => resolve(path)) : [quorate])];

function run(program: string, cluster: Cluster, line: string): void {
  const words = [`--endpoints=127.0.0.1:${cluster.member(0).clientPort}`, ...line.split(" ")];
  execFileSync(program, words, { cwd: cluster.directory, env: { PATH: process.env["PATH"] }, stdio: "pipe" });
}

/** The processor time of the children that have ended: cutime and cstime, in hundredths of a second. */
function childrenMs(): number {
  const fields = readFileSync("/proc/self/stat", "utf8")
    .replace(/^.*\) /, "")
    .split(" ");
  return 10 * (Number(fields[13]) + Number(fields[14]));
}

/** Prints rows of the table. Returns the largest ratio of the times. */
function measure(label: string, cluster: Cluster, line = label): number {
  const sums = programs.map((program) => ({ program, wall: 0, processor: 0 }));
  for (let round = 0; round < runs; round++) {
    for (const sum of sums) {
      const [processor, wall] = [childrenMs(), performance.now()];
      run(sum.program, cluster, line);
      sum.wall += performance.now() - wall;
      sum.processor += childrenMs() - processor;
    }
  }
  const [ratio = 0] = (["wall", "processor"] as const).map((clock) => {
    const [base = 0, ...others] = sums.map((sum) => sum[clock] / runs);
    const cells = others.map((ms) => `${ms.toFixed(0)} ms (${(ms / base).toFixed(1)})`);
    console.log(`| ${label} | ${clock} | ${base.toFixed(0)} ms | ${cells.join(" | ")} |`);
    return Math.max(...others) / base;
  });
  return ratio;
}

const titleOf = (program: string): string => (isAbsolute(program) ? relative(".", program) : program);
const { cpu, cores, node, etcd, load } = machine(tmpdir());
console.log(`${cpu}, ${cores} cores, load ${load.toFixed(1)}, Node ${node}, etcd ${etcd}, mean of ${runs} runs\n`);
console.log(`| Command | Clock | ${programs.map(titleOf).join(" | ")} |\n|${"---|".repeat(programs.length + 2)}`);

const plain = await startCluster(1);
try {
  measure("put key value", plain);
  if (measure("get key", plain) > GOAL) process.exitCode = 1;
  measure("endpoint health", plain);
  for (const line of ["user add root:secret", "user grant-role root root", "auth enable"]) run("etcdctl", plain, line);
  measure("get key, with a user", plain, "get key --user=root:secret");
} finally {
  await plain.destroy();
}

const certificates = new Certificates();
const secure = await startAll(await createSecureCluster(certificates, [quorate]));
try {
  const files = ["cacert=ca.crt", "cert=client.crt", "key=client.key"];
  const flags = files.map((file) => `--${file.replace("=", `=${certificates.files.directory}/`)}`);
  measure("get key, with TLS", secure, `get key ${flags.join(" ")}`);
} finally {
  await secure.destroy();
  certificates.files.remove();
}
