/** `npm run release`: writes the executable, the tarball and the Debian package for this machine's platform to release/. */
import { mkdirSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { basename, join, relative, resolve } from "node:path";
import { parseArgs } from "node:util";
import { ensure, root, say } from "../ensure.mjs";
import { canMakeDebianPackage, writeDebianPackage } from "./release-debian.mjs";
import { outputOf } from "./release-files.mjs";
import { writeTarball } from "./release-tarball.mjs";

const folder = join(root, "release");
const work = join(folder, ".work");

const USAGE = "usage: npm run release [-- --node PATH]   writes to release/, and embeds the Node at PATH or this one";

function chosenNode() {
  // Without the two dashes, npm takes the option for itself.
  if (process.env.npm_config_node !== undefined) throw new Error(`put -- before --node\n${USAGE}`);
  try {
    const { node = process.execPath } = parseArgs({ options: { node: { type: "string" } } }).values;
    if (node === "") throw new Error("the path after --node is empty");
    // npm has changed the directory.
    return resolve(process.env.INIT_CWD ?? ".", node);
  } catch (error) {
    throw new Error(`${error.message}\n${USAGE}`);
  }
}

async function release() {
  const path = chosenNode();
  if (process.platform !== "linux" || !["x64", "arm64"].includes(process.arch)) {
    throw new Error(
      `a release can only be made on Linux for x64 or arm64; this is ${process.platform} for ${process.arch}. ` +
        "Here, use `npm start` or bin/quorate.",
    );
  }
  ensure();
  // Imported only now, because it needs the packages that ensure() installs.
  const tsx = await import("tsx/cjs/api");
  const { inspectNode, noticesOf } = tsx.require("../build/embedded-node.ts", import.meta.url);
  const node = inspectNode(path);
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  // The files are installed for all users, whatever the mask of the user who makes them.
  process.umask(0o022);
  rmSync(folder, { recursive: true, force: true });
  const program = join(work, "program");
  mkdirSync(program, { recursive: true });
  try {
    say("making the executable");
    await outputOf(node.path, ["scripts/build/executable.mjs", program], root);

    const isDebian = canMakeDebianPackage();
    say(isDebian ? "packing the tarball and the Debian package" : "packing the tarball");
    const packers = isDebian ? [writeTarball, writeDebianPackage] : [writeTarball];
    // Both must have ended before their folder is removed.
    const results = await Promise.allSettled(packers.map((pack) => pack({ program, version, work })));
    const packed = results.flatMap((result) => {
      if (result.status === "rejected") throw result.reason;
      return result.value;
    });

    // The files get their names only when all are complete.
    const single = ["quorate", "LICENSES.txt", "quorate.cdx.json"].map((name) => join(program, name));
    for (const file of [...single, ...packed]) {
      const target = join(folder, basename(file));
      renameSync(file, target);
      const megabytes = Math.round(statSync(target).size / 1e6);
      process.stdout.write(`${relative(root, target)}${megabytes > 0 ? `  (${megabytes} MB)` : ""}\n`);
    }
    for (const notice of noticesOf(node)) say(notice);
    if (!isDebian) say("NO DEBIAN PACKAGE was made: that needs Debian or Ubuntu, with dpkg-deb on the PATH");
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

await release().catch((error) => {
  say(error.message);
  process.exitCode = 1;
});
