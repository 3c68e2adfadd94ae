/**
 * Builds the image, and tests the Helm chart with it. Its arguments go to vitest.
 *
 * QUORATE_KUBECONFIG names the kubeconfig of a cluster, and QUORATE_LOAD_IMAGES the command that loads an archive of images into
 * its nodes. Without them, scripts/with-kubernetes.sh starts a cluster.
 */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { provide } from "../../scripts/install/tools.ts";
import { runSteps, type Step } from "../../scripts/test/steps.ts";
import { filesOf } from "../../scripts/test/suite-files.ts";
import { ALL_CORES } from "../../scripts/test/suites.ts";
import { TOOLS_IMAGE } from "./images.ts";

const { QUORATE_KUBECONFIG, QUORATE_LOAD_IMAGES } = process.env;
try {
  if (!QUORATE_KUBECONFIG) provide(["kubernetes"]);
  else if (!existsSync(QUORATE_KUBECONFIG)) throw new Error(`QUORATE_KUBECONFIG names no file: ${QUORATE_KUBECONFIG}`);
  else if (!QUORATE_LOAD_IMAGES) throw new Error('also set QUORATE_LOAD_IMAGES, such as "kind load image-archive"');
  provide(["etcd", "helm", "kubectl", "minio", "openssl"]);
} catch (error) {
  console.error(`kubernetes: ${(error as Error).message}`);
  process.exit(1);
}

const folder = mkdtempSync(join(tmpdir(), "quorate-images-"));
const words = process.argv.slice(2);
const tests: Step["command"] = [
  "sh",
  ...["-ec", '$QUORATE_LOAD_IMAGES "$0"; exec "$@"', join(folder, "images.tar")],
  ...[process.execPath, "node_modules/vitest/vitest.mjs", "run"],
  ...(words.some((word) => word.includes("test/kubernetes")) ? [] : filesOf("kubernetes")),
  ...[...words, "--no-file-parallelism", "--disable-console-intercept=true", "--bail=1"],
];

const interrupted = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => interrupted.abort(signal));
const passes = async (name: string, command: Step["command"]): Promise<boolean> =>
  (await runSteps([{ name, command, cores: ALL_CORES }], console.log, interrupted.signal)).length === 0;

const build = [process.execPath, "--import=tsx", "test/kubernetes/build-images.ts", folder];
const passed =
  (await passes("images", ["scripts/with-engine.sh", ...build])) &&
  (await passes("chart", QUORATE_KUBECONFIG ? tests : ["scripts/with-kubernetes.sh", TOOLS_IMAGE, ...tests]));
rmSync(folder, { recursive: true });
process.exitCode = passed ? 0 : 1;
