/**
 * Writes the files *.cache: the code that V8 has compiled for the bundles after they have run the usual commands.
 * src/start.ts reads them. Other functions are left out, because every start pays for all that is in a cache.
 */

import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync, realpathSync, writeFileSync } from "node:fs";
import { createServer } from "node:http2";
import { createRequire } from "node:module";
import { connect } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Script } from "node:vm";
import { writeMemberCache } from "./member-cache.mjs";

const thisFile = fileURLToPath(import.meta.url);

const USUAL_COMMANDS = [
  ["put", "key", "value"],
  ["get", "key"],
  ["get", "--prefix", "key", "--user", "name:password", "-w", "json"],
  ["del", "key"],
  ["endpoint", "health"],
];
/** The health check of the image. It fails after it has loaded its code, because no process has this id. */
const LOCAL_COMMAND = ["endpoint", "health", "--local", "0"];

export async function writeCodeCache(folder) {
  const server = await standIn();
  try {
    if (!(await isReachable(server))) {
      process.stderr.write("quorate: this build has no loopback network, so its commands will start more slowly\n");
      for (const name of ["main", "local", "serve", "prepare"]) writeFileSync(join(folder, `${name}.cache`), "");
      return;
    }
    // Without the variables of this process, which can have flags for Node and for the commands.
    const env = {
      ETCDCTL_ENDPOINTS: `127.0.0.1:${server.address().port}`,
      ETCDCTL_DIAL_TIMEOUT: "60s",
      ETCDCTL_COMMAND_TIMEOUT: "60s",
    };
    await promisify(execFile)(process.execPath, [thisFile, folder], { env });
    await writeMemberCache(folder);
  } finally {
    server.close();
  }
}

/** Sandboxes for builds may have no network at all. */
function isReachable(server) {
  return new Promise((resolve) => {
    const socket = connect(server.address().port, "127.0.0.1", () => {
      socket.destroy();
      resolve(true);
    });
    socket.on("error", () => resolve(false));
  });
}

/** Answers every call with a header, and ranges also with a key. */
async function standIn() {
  const { require: loadTypeScript } = await import("tsx/cjs/api");
  const load = (module) => loadTypeScript(`../../proto/${module}.ts`, import.meta.url);
  const { encode } = load("codec");
  const { rpcs } = load("generated/services");
  const { ResponseHeader } = load("generated/etcdserverpb");
  const { KeyValue } = load("generated/mvccpb");
  const fields = {
    header: ResponseHeader.create({ clusterId: 1n << 60n, memberId: 1n << 60n, revision: 1, raftTerm: 1 }),
    kvs: [encode(KeyValue, KeyValue.create({ key: "key", value: Buffer.from("value"), version: 1 }))],
  };
  const server = createServer((request, response) => {
    const codec = Object.values(rpcs).find(({ path }) => path === request.url).response;
    const message = encode(codec, codec.create(fields));
    request.resume().on("end", () => {
      response.addTrailers({ "grpc-status": 0 });
      response.end(Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message]));
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server;
}

async function runCommands(folder) {
  const scriptOf = (name) => new Script(readFileSync(join(folder, `${name}.js`), "utf8"));
  const [main, local, prepare] = ["main", "local", "prepare"].map(scriptOf);
  const filename = join(folder, "main.js");
  const load = (id) => (id === "./local.js" ? exportsOf(local) : createRequire(filename)(id));
  const exportsOf = (script) => {
    const module = { exports: {} };
    script.runInThisContext()(module, load, filename);
    return module.exports;
  };
  const succeeds = async (words) => {
    process.argv = [process.execPath, "quorate", ...words];
    process.exitCode = 1;
    exportsOf(main);
    await once(process, "beforeExit");
    return process.exitCode === 0;
  };
  await succeeds(LOCAL_COMMAND);
  for (const words of USUAL_COMMANDS) {
    if (!(await succeeds(words))) throw new Error(`quorate ${words.join(" ")} has failed, so there is no code cache`);
  }
  writeFileSync(join(folder, "main.cache"), main.createCachedData());
  writeFileSync(join(folder, "local.cache"), local.createCachedData());
  exportsOf(prepare);
  writeFileSync(join(folder, "prepare.cache"), prepare.createCachedData());
}

if (realpathSync(process.argv[1]) === thisFile) await runCommands(process.argv[2]);
