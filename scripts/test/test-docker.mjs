/**
 * Tests the image, and the cluster of docker-compose.yml, whose members are killed, paused,
 * disconnected, restarted and recreated.
 *
 * Needs a Docker engine with compose, which scripts/with-engine.sh can start on Debian. Pulls no images.
 * Its arguments go to vitest: node scripts/test/test-docker.mjs test/docker/image.test.ts
 */
import { join } from "node:path";
import { ensure, ensureTools, load, root, runToItsEnd, say } from "../ensure.mjs";

ensure();
const { baseImage, whatDockerLacks } = await load("scripts/test/docker.ts");
const words = process.argv.slice(2);
const missing = whatDockerLacks();
if (missing === undefined) {
  await ensureTools(["etcd"]);
  process.env.BASE_IMAGE = baseImage();
  runToItsEnd(join(root, "node_modules", ".bin", "vitest"), [
    "run",
    ...(words.some((word) => /test\/(docker|publish)/.test(word)) ? [] : ["test/docker/"]),
    ...words,
    "--no-file-parallelism",
    "--disable-console-intercept=true",
  ]);
} else {
  say(`the tests with containers cannot run: ${missing}`);
  process.exitCode = 1;
}
