// @ts-check
/** Writes serve.cache: the code that V8 has compiled for a member that has bootstrapped a cluster, restarted and served requests. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import v8 from "node:v8";
import vm, { Script } from "node:vm";

const thisFile = fileURLToPath(import.meta.url);
/**
 * Runs Node without the variables of this process, which can have flags for Node and for the member.
 * @param {string[]} words
 */
const node = (...words) => promisify(execFile)(process.execPath, words, { env: {}, timeout: 60_000 });

/** @param {string} folder */
export async function writeMemberCache(folder) {
  writeFileSync(join(folder, "serve.cache"), "");
  const data = mkdtempSync(resolve(folder, "data-"));
  try {
    for (let start = 0; start < 2; start++) await node(thisFile, resolve(folder), data);
  } catch (error) {
    // For example, the native modules are those of another system.
    process.stderr.write(`quorate: this build cannot run a member, so members will start more slowly: ${error}\n`);
  } finally {
    rmSync(data, { recursive: true });
  }
}

/** @param {number} count */
async function freeUrls(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const addresses = servers.map((server) => /** @type {import("node:net").AddressInfo} */ (server.address()));
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return addresses.map(({ port }) => `http://127.0.0.1:${port}`);
}

/**
 * Adds to the cache of the previous run.
 * @param {string} folder
 * @param {string} data
 */
async function runMember(folder, data) {
  // A cache is valid for the flags with which it is written, and a member reads it before it sets any.
  v8.setFlagsFromString = () => undefined;
  // Without its flag there is no function `gc`, which the member asks for when it has been idle for a second.
  const { runInNewContext } = vm;
  vm.runInNewContext = (code, ...rest) => (code === "gc" ? () => undefined : runInNewContext(code, ...rest));
  const cache = join(folder, "serve.cache");
  // The cache keeps this name for stack traces, and the log finds its callers by it.
  const options = { filename: "program/serve.js", cachedData: readFileSync(cache) };
  const script = new Script(readFileSync(join(folder, "serve.js"), "latin1"), options);
  const module = { exports: /** @type {typeof import("../../src/server/serve.ts")} */ ({}) };
  // The native packages are found from this file, wherever the folder is.
  script.runInThisContext()(module, createRequire(thisFile), thisFile);
  const [clients, peers] = await freeUrls(2);
  await module.exports.serve([
    `--data-dir=${data}`,
    `--listen-client-urls=${clients}`,
    `--advertise-client-urls=${clients}`,
    `--listen-peer-urls=${peers}`,
    `--initial-advertise-peer-urls=${peers}`,
    `--initial-cluster=default=${peers}`,
  ]);
  await node(join(folder, "quorate.js"), "put", "key", "value", `--endpoints=${clients}`, "--dial-timeout=60s");
  writeFileSync(cache, script.createCachedData());
  process.exit(0);
}

const [, program, folder, data] = process.argv;
if (program !== undefined && realpathSync(program) === thisFile) {
  if (folder === undefined || data === undefined) throw new Error("usage: member-cache.mjs PROGRAM-FOLDER DATA-DIR");
  await runMember(folder, data);
}
