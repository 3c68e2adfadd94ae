import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { type TestCluster, testCluster } from "../../../src/embed/test-cluster.ts";
import { root } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { freePorts } from "../../support/ports.ts";

/** The programs in docs/library.md. test/docker runs the one with a container. */
const programs = [...(await readFile(join(root, "docs/library.md"), "utf8")).matchAll(/^```ts\n([\s\S]*?)^```$/gm)]
  .map(([, text = ""]) => text)
  .filter((text) => !text.includes("quorate/testcontainers"));

let directory: string;
let cluster: TestCluster;

beforeEach(async () => {
  // Within the package, so that the programs can import it by its name.
  directory = await mkdtemp(join(root, "dist", "page-"));
  cluster = await testCluster();
});
afterEach(async () => {
  await cluster.stop();
  await rm(directory, { recursive: true, force: true });
});

test("the page has programs", () => {
  expect(programs.length).toBeGreaterThan(1);
});

/** Programs that start a member get a free port for it. Others use the cluster of the test. */
async function withOwnPorts(program: string): Promise<string> {
  if (!program.includes("startMember")) return program.replaceAll("http://127.0.0.1:2379", cluster.endpoints[0] ?? "");
  const [client, peer] = await freePorts(2);
  const peerUrls = `listenPeerUrls: "http://127.0.0.1:${peer}", initialAdvertisePeerUrls: "http://127.0.0.1:${peer}",`;
  return program.replaceAll(":2379", `:${client}`).replace("startMember({", `startMember({ ${peerUrls}`);
}

test.each(programs)("a program of the page ends by itself, and prints what its comments say:\n%s", async (program) => {
  const file = join(directory, "program.ts");
  await writeFile(file, await withOwnPorts(program));
  const result = await run(process.execPath, ["--import", import.meta.resolve("tsx"), file], { cwd: directory });
  expect(result).toMatchObject({ code: 0, stderr: "" });
  const expected = [...program.matchAll(/^console\.log\(.*\); \/\/ (.*)$/gm)].map(([, text]) => `${text}\n`);
  expect(result.stdout).toBe(expected.join(""));
});
