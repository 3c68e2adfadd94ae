/** Vitest runs this before each test file. It notes the CPU time of the file, on Linux with the processes that it has started. */
import { readFileSync } from "node:fs";
import { relative } from "node:path";
import { afterAll, expect } from "vitest";
import { writeNote } from "./notes.ts";

const TICKS_PER_SECOND = 100;
const isLinux = process.platform === "linux";

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  const own = (user + system) / 1e6;
  if (!isLinux) return own;
  const stat = readFileSync("/proc/self/stat", "latin1");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const [userOfChildren, systemOfChildren] = fields.slice(13);
  return own + (Number(userOfChildren) + Number(systemOfChildren)) / TICKS_PER_SECOND;
}

const file = relative(".", expect.getState().testPath ?? "");
const before = cpuSeconds();
afterAll(() => writeNote({ file, cpuSeconds: cpuSeconds() - before }));
