import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";

/** Builds a load of go/, which uses etcd's client, in `directory`. Returns the path of the program. */
export async function buildGoProgram(
  name: "driven" | "fleet" | "requests" | "restarts" | "slowdisk" | "steady",
  directory: string,
): Promise<string> {
  const program = join(directory, name);
  // With -trimpath, Go has the packages in its cache from the build of the newer etcd.
  const words = ["build", "-buildvcs=false", "-trimpath", "-o", program, "."];
  await promisify(execFile)("go", words, { cwd: join(import.meta.dirname, "go", name) });
  return program;
}
