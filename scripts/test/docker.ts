/** What tests need to build the image without pulling one. */
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";

const DEFAULT_BASE = "node:24-slim";
/** It has a copy of the Node that runs the tests. */
const LOCAL_BASE = `quorate-base:${process.versions.node}`;

const works = (command: string, ...args: string[]): boolean =>
  spawnSync(command, args, { stdio: "ignore" }).status === 0;
const hasImage = (name: string): boolean => works("docker", "image", "inspect", name);

/** The executable cannot be built on a base that lacks the license of Node. */
const hasLocalBase = (): boolean =>
  hasImage(LOCAL_BASE) && works("docker", "run", "--rm", LOCAL_BASE, "test", "-e", "/usr/local/LICENSE");

export function whatDockerLacks(): string | undefined {
  const bring = "On a Debian, as root: scripts/with-engine.sh node scripts/test/test-docker.mjs";
  if (!works("docker", "info")) return `no Docker engine answers. ${bring}`;
  if (!works("docker", "compose", "version")) return `docker compose (version 2) is missing. ${bring}`;
  if (process.env.BASE_IMAGE || hasImage(DEFAULT_BASE) || hasLocalBase()) return undefined;
  if (process.getuid?.() === 0 && works("debootstrap", "--version")) return undefined;
  return `they pull no image, so have one with Node here first: docker pull ${DEFAULT_BASE}`;
}

/** Returns an existing image, or one that is created from the programs of this machine. */
export function baseImage(): string {
  if (process.env.BASE_IMAGE) return process.env.BASE_IMAGE;
  if (hasImage(DEFAULT_BASE)) return DEFAULT_BASE;
  if (!hasLocalBase()) {
    console.error(`quorate: ${DEFAULT_BASE} is not here and the tests pull nothing: running scripts/base-image.sh`);
    execFileSync(join(import.meta.dirname, "../base-image.sh"), [LOCAL_BASE], { stdio: "inherit" });
  }
  return LOCAL_BASE;
}
