/** Builds the images of images.ts, and saves them as FOLDER/images.tar. usage: build-images.ts FOLDER */
import { execFileSync } from "node:child_process";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildSync } from "esbuild";
import { baseImage } from "../../scripts/test/docker.ts";
import { QUORATE_VERSION } from "../../src/platform/version.ts";
import { etcdBinary, pathOf } from "../support/etcdctl.ts";
import { REPOSITORY, TOOLS_IMAGE } from "./images.ts";

const docker = (...words: string[]): void => void execFileSync("docker", words, { stdio: "inherit" });

const folder = process.argv[2] as string;
const base = baseImage();
const image = `${REPOSITORY}:${QUORATE_VERSION}`;
docker("build", "--quiet", `--build-arg=BASE_IMAGE=${base}`, `--tag=${image}`, ".");

buildSync({
  entryPoints: [join(import.meta.dirname, "writers.ts")],
  outfile: join(folder, "writers.cjs"),
  bundle: true,
  platform: "node",
  target: "node20",
});
copyFileSync(etcdBinary, join(folder, "etcd"));
copyFileSync(pathOf("minio"), join(folder, "minio"));
writeFileSync(join(folder, "Dockerfile"), `FROM ${base}\nCOPY etcd minio writers.cjs /\nCMD ["sleep", "infinity"]\n`);
docker("build", "--quiet", `--tag=${TOOLS_IMAGE}`, folder);
docker("save", `--output=${join(folder, "images.tar")}`, image, TOOLS_IMAGE);
