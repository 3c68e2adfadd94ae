import { readFileSync } from "node:fs";

/** Returns the memory of the machine, or the limit of the cgroup if that is lower. Reads `root`/proc and `root`/sys. */
export function memoryOfMachine(root = ""): number | undefined {
  const kib = /^MemTotal:\s*(\d+)/m.exec(textOf(`${root}/proc/meminfo`))?.[1];
  if (kib === undefined) return undefined;
  const limits = textOf(`${root}/proc/self/cgroup`)
    .split("\n")
    .flatMap(limitFiles)
    .map((file) => Number(textOf(`${root}/sys/fs/cgroup${file}`)));
  return Math.min(Number(kib) * 1024, ...limits.filter((bytes) => bytes > 0));
}

/**
 * A cgroup is bound by its own limit and by those of its ancestors. In a container the path may be the host's: only the
 * top of the mounted tree is then visible, and it is the container's cgroup.
 */
function limitFiles(line: string): string[] {
  const [, id, controllers = "", path = ""] = /^(\d+):([^:]*):(.*?)\/?$/.exec(line) ?? [];
  const groups = path.split("/").map((_, index, names) => names.slice(0, index + 1).join("/"));
  // Above memory.high, the kernel slows the process down until it misses its heartbeats.
  if (id === "0" && controllers === "")
    return groups.flatMap((group) => [`${group}/memory.max`, `${group}/memory.high`]);
  return controllers.split(",").includes("memory")
    ? groups.map((group) => `/memory${group}/memory.limit_in_bytes`)
    : [];
}

/** A file that is missing or hidden from this process sets no limit. */
function textOf(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
