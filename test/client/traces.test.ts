import { execFile } from "node:child_process";
import { once } from "node:events";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { testCluster } from "../../src/embed/test-cluster.ts";
import { root } from "../support/cluster.ts";

interface Span {
  readonly method: string;
  readonly parent?: string;
  readonly text: string;
}

const PROGRAMS = {
  commonjs: `require("./test/client/traced-program.cjs")(() => require("quorate/client"), process.argv[1]);`,
  // The client is loaded before the SDK.
  module: `
    import * as client from "quorate/client";
    import serve from "./test/client/traced-program.cjs";
    await serve(() => client, process.argv[1]);`,
};

test.for(Object.entries(PROGRAMS))("OpenTelemetry sees each request in its caller's trace (%s)", async (program) => {
  await using cluster = await testCluster({ flags: { bcryptCost: 4 } });
  const { access } = cluster.connect();
  for (const name of ["root", "ann"]) {
    await access.addUser(name, "secret word");
    await access.giveRole(name, "root");
  }
  await access.enable();
  const [type, source] = program;
  const words = [`--input-type=${type}`, "-e", source, ...cluster.endpoints];
  const running = promisify(execFile)(process.execPath, words, { cwd: root });
  onTestFinished(() => void running.child.kill());
  await Promise.race([running, once(running.child.stderr as NodeJS.ReadableStream, "data")]);
  await cluster.members[0]?.kill();
  await cluster.members[0]?.revive();
  const { stdout, stderr } = await running;
  expect(stderr).toBe("restart the member\n");

  const spans: Span[] = JSON.parse(stdout);
  const childrenOf = (name?: string) => spans.filter(({ parent }) => parent === name).map(({ method }) => method);
  expect(childrenOf("start")).toEqual(["LeaseGrant", "Range", "Watch"]);
  expect(new Set(childrenOf("lock"))).toEqual(new Set(["LeaseGrant", "Txn", "Range"]));
  for (let at = 0; at < 300; at++) expect(childrenOf(`put ${at}`)).toEqual(["Put"]);
  expect(childrenOf("loop")).toEqual([]);
  expect(new Set(childrenOf("retry"))).toEqual(new Set(["Put"]));
  expect(childrenOf(undefined)).toEqual(expect.arrayContaining(["Authenticate", "LeaseKeepAlive", "DeleteRange"]));
  expect(spans.filter(({ text }) => /secret|tenant/.test(text))).toEqual([]);
});
