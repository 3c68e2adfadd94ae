// @ts-check
/**
 * Writes serve.cache: the code that V8 has compiled for a member that has bootstrapped a cluster as its leader, restarted as a
 * follower, and served requests.
 */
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
    const [leader, follower] = await flagsOfMembers(data);
    await train(resolve(folder), leader, follower);
    await train(resolve(folder), follower, leader);
  } catch (error) {
    // For example, the native modules are those of another system.
    process.stderr.write(`quorate: this build cannot run a member, so members will start more slowly: ${error}\n`);
  } finally {
    rmSync(data, { recursive: true });
  }
}

/**
 * Runs both members, until the first has added its code to the cache.
 * @param {string} folder
 * @param {string[]} flags
 * @param {string[]} flagsOfPeer
 */
async function train(folder, flags, flagsOfPeer) {
  const members = [node(thisFile, folder, "train", ...flags), node(thisFile, folder, "peer", ...flagsOfPeer)];
  try {
    await Promise.race(members);
  } finally {
    for (const { child } of members) child.kill("SIGKILL");
    await Promise.allSettled(members);
  }
}

/**
 * The first member leads, because the election timeout of the second never ends during a build.
 * @param {string} data
 * @returns {Promise<[string[], string[]]>}
 */
async function flagsOfMembers(data) {
  const urls = await freeUrls(4);
  /** @type {(index: number, electionMs: number) => string[]} */
  const flagsOf = (index, electionMs) => [
    `--name=m${index}`,
    `--data-dir=${join(data, `m${index}`)}`,
    `--listen-client-urls=${urls[2 + index]}`,
    `--advertise-client-urls=${urls[2 + index]}`,
    `--listen-peer-urls=${urls[index]}`,
    `--initial-advertise-peer-urls=${urls[index]}`,
    `--initial-cluster=m0=${urls[0]},m1=${urls[1]}`,
    "--heartbeat-interval=40",
    `--election-timeout=${electionMs}`,
    "--initial-election-tick-advance=false",
  ];
  return [flagsOf(0, 200), flagsOf(1, 50_000)];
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
 * With the role "train", adds to the cache of the previous run and exits.
 * @param {string} folder
 * @param {string} role
 * @param {string[]} flags
 */
async function runMember(folder, role, flags) {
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
  await module.exports.serve(flags);
  if (role !== "train") return;
  const clients = flags.find((flag) => flag.startsWith("--advertise-client-urls="))?.split("=")[1];
  await node(join(folder, "quorate.js"), "put", "key", "value", `--endpoints=${clients}`, "--dial-timeout=60s");
  writeFileSync(cache, script.createCachedData());
  process.exit(0);
}

const [, program, folder, role, ...flags] = process.argv;
if (program !== undefined && realpathSync(program) === thisFile) {
  if (folder === undefined || role === undefined)
    throw new Error("usage: member-cache.mjs PROGRAM-FOLDER train|peer FLAG...");
  await runMember(folder, role, flags);
}
