/**
 * `npm run test:docker`: tests the image, and the cluster of docker-compose.yml, whose members are killed, paused,
 * disconnected, restarted and recreated.
 *
 * Needs a Docker engine with compose, which scripts/with-engine.sh can start on Debian. Pulls no images.
 * Words after `--` go to vitest: npm run test:docker -- test/docker/image.test.ts
 */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { ensure, ensureTools, load, root, run, runToItsEnd, say } from "../ensure.mjs";

const DEFAULT_BASE = "node:24-slim";
const LOCAL_BASE = "quorate-base";

const works = (command, ...args) => spawnSync(command, args, { stdio: "ignore" }).status === 0;
const hasImage = (name) => works("docker", "image", "inspect", name);

/** The executable cannot be built on a base that lacks the license of Node. */
const hasLocalBase = () =>
  hasImage(LOCAL_BASE) && works("docker", "run", "--rm", LOCAL_BASE, "test", "-e", "/usr/local/LICENSE");

const words = process.argv.slice(2);
const missing = whatIsMissing();
if (missing === undefined) {
  ensure();
  await ensureTools(["etcd"]);
  process.env.BASE_IMAGE = base();
  runToItsEnd(join(root, "node_modules", ".bin", "vitest"), [
    "run",
    ...(words.some((word) => word.includes("test/docker"))
      ? []
      : (await load("scripts/test/tiers.ts")).filesOf("containers")),
    ...words,
    "--no-file-parallelism",
    "--disable-console-intercept=true",
  ]);
} else {
  say(`the tests with containers cannot run: ${missing}`);
  process.exitCode = 1;
}

function whatIsMissing() {
  const bring = "On a Debian, as root: scripts/with-engine.sh npm run test:docker";
  if (!works("docker", "info")) return `no Docker engine answers. ${bring}`;
  if (!works("docker", "compose", "version")) return `docker compose (version 2) is missing. ${bring}`;
  if (process.env.BASE_IMAGE || hasImage(DEFAULT_BASE) || hasLocalBase()) return undefined;
  if (process.getuid?.() === 0 && works("debootstrap", "--version")) return undefined;
  return `they pull no image, so have one with Node here first: docker pull ${DEFAULT_BASE}`;
}

/** Returns an existing image, or one that is created from the programs of this machine. */
function base() {
  if (process.env.BASE_IMAGE) return process.env.BASE_IMAGE;
  if (hasImage(DEFAULT_BASE)) return DEFAULT_BASE;
  if (!hasLocalBase()) {
    say(`${DEFAULT_BASE} is not here and the tests pull nothing: making a base image (scripts/base-image.sh)`);
    run(join(root, "scripts", "base-image.sh"), [LOCAL_BASE]);
  }
  return LOCAL_BASE;
}
