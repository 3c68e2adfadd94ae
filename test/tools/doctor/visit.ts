import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext } from "vitest";
import { anchorsOf } from "../../../scripts/manual/links.ts";
import type { Diagnosis, Problem } from "../../../src/tools/doctor/diagnosis.ts";
import { type Cluster, type MemberProcess, memberAt, quorate, root, startAll } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";

const EXIT_CODES = { ok: 0, notice: 0, warning: 10, critical: 20 };

/** The cluster is destroyed after the test. */
export function start({ onTestFinished }: TestContext, cluster: Cluster): Promise<Cluster> {
  onTestFinished(() => cluster.destroy());
  return startAll(cluster);
}

/** Replaces the further flags of a member that has not started. */
export function setFlags(cluster: Cluster, member: MemberProcess, ...flags: string[]): void {
  const place = { name: member.name, client: member.clientPort, peer: member.peerPort };
  const initial = cluster.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
  cluster.exclude(member);
  cluster.include(memberAt(cluster.directory, place, initial, flags, member.binary));
}

export function expectManual(link: string): void {
  const [file = "", anchor = ""] = link.split("#");
  const path = join(root, "docs", file);
  expect(existsSync(path) && anchorsOf(readFileSync(path, "utf8")).has(anchor), link).toBe(true);
}

/** Runs the real command once. Leaves out the notice about a busy machine, which other tests can cause. */
export async function doctor(endpoints: readonly string[], ...flags: string[]): Promise<Diagnosis> {
  const { code, stdout, stderr } = await run(quorate, ["doctor", `--endpoints=${endpoints}`, "-w", "json", ...flags]);
  expect(stderr).toBe("");
  const diagnosis = JSON.parse(stdout) as Diagnosis;
  expect(code).toBe(EXIT_CODES[diagnosis.severity]);
  for (const { manual } of diagnosis.problems) expectManual(manual);
  return { ...diagnosis, problems: diagnosis.problems.filter(({ kind }) => kind !== "waits-for-core") };
}

export const kindsOf = ({ problems }: Diagnosis): string[] => problems.map(({ kind }) => kind);

/** Expects this problem and no other. The doctor is asked again while the cluster may still be on its way into that state. */
export async function finds(
  kind: string,
  endpoints: readonly string[],
  ...flags: string[]
): Promise<Problem & Pick<Diagnosis, "unchecked">> {
  let diagnosis = await doctor(endpoints, ...flags);
  for (let again = 0; again < 8 && kindsOf(diagnosis).join() !== kind; again++)
    diagnosis = await doctor(endpoints, ...flags);
  expect(kindsOf(diagnosis), `${diagnosis.summary}\n${JSON.stringify(diagnosis, undefined, 1)}`).toEqual([kind]);
  return { ...(diagnosis.problems[0] as Problem), unchecked: diagnosis.unchecked };
}

/** Pastes the offered command into a shell. */
export async function follow({ command }: Pick<Problem, "command">): Promise<void> {
  const { code, stderr } = await run("sh", ["-c", command ?? "false"], { cwd: "/" });
  expect(code, `${command}\n${stderr}`).toBe(0);
}
