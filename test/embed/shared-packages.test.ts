/** The library shares its dependencies with the program that imports it. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { build } from "esbuild";
import { addExtension, pack } from "msgpackr";
import { expect, onTestFinished, test, vi } from "vitest";
import { requireWithRealTime } from "../../src/client/real-time-package.ts";
import { testCluster } from "../../src/embed/test-cluster.ts";
import { writeLog } from "../../src/server/archive/log-object.ts";
import { root } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";
import { temporaryDirectory } from "./fixtures.ts";

const SERVICE = `
  import { connect } from "quorate/client";
  import { messagePack } from "quorate/client/message-pack";
  const db = connect(process.argv[2]);
  const values = db.as(messagePack());
  values.put("k", [7]).then(() => values.get("k")).then(({ value }) => console.log(value)).finally(() => db.close());
`;
const DEFINE_REQUIRE = 'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);';

/** Returns the path of the bundle, in a folder without packages. */
async function bundleService(format: "esm" | "cjs", external: string[] = []): Promise<string> {
  const outfile = join(temporaryDirectory(), format === "esm" ? "service.mjs" : "service.cjs");
  const { warnings } = await build({
    stdin: { contents: SERVICE, resolveDir: root },
    bundle: true,
    platform: "node",
    banner: { js: format === "esm" ? DEFINE_REQUIRE : "" },
    format,
    external,
    outfile,
  });
  expect(warnings).toEqual([]);
  expect(readFileSync(outfile).includes("archive-thread"), "has the threads of a member").toBe(false);
  return outfile;
}

const WITHOUT_PACKAGES = { env: { NODE_PATH: undefined } };

test.each(["esm", "cjs"] as const)("the client works in a user's bundle of the format %s", async (format) => {
  await using cluster = await testCluster();
  const result = await run(process.execPath, [await bundleService(format), cluster.endpoints.join()], WITHOUT_PACKAGES);
  expect(result).toEqual({ code: 0, stdout: "[ 7 ]\n", stderr: "" });
});

test("a bundle that leaves grpc-js out names the missing package", async () => {
  const { stderr } = await run(process.execPath, [await bundleService("esm", ["@grpc/grpc-js"])], WITHOUT_PACKAGES);
  expect(stderr).toContain("Cannot find module '@grpc/grpc-js'");
});

test("the library's instance of a package has the real time, and the program's instance has that of the test", async () => {
  const project = temporaryDirectory();
  const folder = join(project, "node_modules", "clock");
  const files = {
    "index.js":
      'const process = require("process"); exports.ms = require("./ms.json"); exports.read = require("./read");',
    "ms.json": "1",
    "read.js": `const { ms } = require("./index");
      module.exports = (done) => setTimeout(() => done([Date.now(), new Date().getTime()]), ms); // no line end`,
  };
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const importer = join(project, "main.js");
  const own = requireWithRealTime("clock", importer) as { read(done: (times: number[]) => void): void };
  const start = Date.now();
  vi.useFakeTimers({ now: 0 });
  onTestFinished(() => void vi.useRealTimers());

  expect(Math.min(...(await new Promise<number[]>(own.read)))).toBeGreaterThanOrEqual(start);
  const faked = new Promise(createRequire(importer)("clock").read);
  vi.runAllTimers();
  expect(await faked).toEqual([1, 1]);
});

test("a program's extensions of msgpackr do not change the format of the archive", async () => {
  // Other tests of this process have no such bytes, and an extension cannot be removed.
  class Bytes extends Uint8Array {}
  const data = new Bytes();
  const written = () =>
    buffer(writeLog({ history: "h", first: 1, marks: [] }, Readable.from([[{ index: 1, term: 1, type: 0, data }]])));
  const before = await written();
  addExtension({ Class: Bytes, write: () => "changed" });
  expect(pack(data)).toEqual(pack("changed"));
  expect(await written()).toEqual(before);
});
