/**
 * Finds the data directory in Quorate's image. Other images of etcd have other defaults and working directories, so a file that
 * was written for one of them mounts its volume where that image keeps the data.
 */
import { readFileSync, statSync } from "node:fs";
import { posix } from "node:path";
import { codeOf } from "../../storage/is-error.ts";
import { FlagReader } from "./flag-reader.ts";
import { ConfigError } from "./flag-values.ts";
import type { Settings } from "./settings.ts";
import type { Environment } from "./sources.ts";

export interface Container {
  readonly workingDirectory: string;
  /** The text of /proc/self/mountinfo. */
  readonly mountInfo: string;
  /** Whether this is the data directory of a member. Undefined if the user of this process cannot know. */
  hasData(directory: string): boolean | undefined;
}

interface Mount {
  readonly path: string;
  /** Whether the next container gets the files that are written there. */
  readonly keepsWrites: boolean;
}

const BITNAMI = "/bitnami/etcd/data";
/** The working directories of etcd's own image, and of its older versions and the image of Kubernetes. */
const WORKING_DIRECTORIES = ["/var/lib/etcd", "/"];
/** Manuals and examples mount the volume here. */
const VOLUMES = ["/var/lib/etcd", "/etcd-data", "/etcd_data", "/var/etcd/data"];
/** These volumes may be meant for other files, so they count only if they have data. */
const OTHER_VOLUMES = ["/data", "/bitnami/etcd", "/var/etcd", "/etcd"];
/** Engines give a random name to the volume that they create for the instruction VOLUME. */
const ANONYMOUS = /\/[0-9a-f]{64}(\/_data)?$/;

const REMEDY = "set ETCD_DATA_DIR, or data-dir in a configuration file, to the absolute path of the right directory";

/**
 * The image sets QUORATE_IN_IMAGE. Its entry point sets QUORATE_DEFAULT_DATA_DIR, but a pod with a `command` skips the entry
 * point. Throws ConfigError.
 */
export function withImageDataDir(
  settings: Settings,
  env: Environment,
  warnings: string[],
  openContainer = thisContainer,
): Settings {
  const flags = new FlagReader(settings);
  const [given, fallback] = [flags.text("data-dir"), env["QUORATE_DEFAULT_DATA_DIR"]];
  if (posix.isAbsolute(given) || !(fallback || env["QUORATE_IN_IMAGE"])) return settings;
  const container = openContainer();
  const relative = given || `${flags.text("name")}.etcd`;
  const below = (folder: string): string => posix.resolve(folder, relative);
  const usual = posix.resolve(container.workingDirectory, given || fallback || relative);
  const ofEtcd = [container.workingDirectory, ...WORKING_DIRECTORIES].map(below);
  const forNewData = given ? ofEtcd : [BITNAMI, ...ofEtcd, ...VOLUMES.map(below)];
  const forOldData = given ? ofEtcd : [...forNewData, ...VOLUMES, ...OTHER_VOLUMES];
  const value = choose(container, { usual, forNewData, forOldData }, warnings);
  const walDir = flags.text("wal-dir");
  if (walDir !== "" && !posix.isAbsolute(walDir) && value !== usual) {
    throw new ConfigError(
      `the data directory is ${value}, but the log would be in ${posix.resolve(container.workingDirectory, walDir)}: ` +
        "set --wal-dir to an absolute path on a volume",
    );
  }
  return new Map(settings).set("data-dir", { name: "data-dir", value });
}

interface Directories {
  /** The directory of a container without volumes. */
  readonly usual: string;
  /** In the order of preference. */
  readonly forNewData: readonly string[];
  readonly forOldData: readonly string[];
}

function choose(container: Container, { usual, forNewData, forOldData }: Directories, warnings: string[]): string {
  const mounts = mountsIn(container.mountInfo);
  const mountOf = (directory: string) => mounts.findLast(({ path }) => `${directory}/`.startsWith(`${path}/`));
  const isKept = (directory: string): boolean => mountOf(directory)?.keepsWrites === true;
  const withData = [...new Set(forOldData)].filter(
    (directory) => directory !== usual && mountOf(directory) !== undefined && container.hasData(directory) !== false,
  );
  const fresh = [usual, ...forNewData].find(isKept) ?? usual;

  if (container.hasData(usual) !== false) {
    const unused = [...withData, fresh].find((directory) => mountOf(directory) !== mountOf(usual));
    if (unused === undefined) return usual;
    const risk = isKept(usual) ? "" : `. ${usual} is lost with this container, so move its data to the volume`;
    warnings.push(`this member keeps using ${usual}, and does not use the volume for ${unused}${risk}`);
    return usual;
  }
  const unreadable = withData.find((directory) => container.hasData(directory) === undefined);
  if (unreadable !== undefined) {
    throw new ConfigError(
      `cannot see whether ${unreadable} has data: run this container as the owner of that volume, ` +
        `which is user 1001 after Bitnami's image and user 0 after etcd's, or ${REMEDY}`,
    );
  }
  if (withData.length > 1) throw new ConfigError(`several volumes have data (${withData.join(", ")}): ${REMEDY}`);
  const meant = withData[0] ?? fresh;
  // The other volume may be the outdated source of an import.
  if (isKept(usual) && mountOf(meant) !== mountOf(usual)) {
    throw new ConfigError(`the volume for ${usual} has no data, but ${meant} has: ${REMEDY}`);
  }
  return meant;
}

/** Returns the mounts apart from the root. A mount comes after those that it covers. */
function mountsIn(mountInfo: string): Mount[] {
  return [...mountInfo.matchAll(/^\S+ \S+ \S+ (\S+) (\/\S+) (r[ow]).*? - (\S+)/gm)]
    .map(([, source = "", path = "", access, type]) => ({
      path: path.replaceAll("\\040", " "),
      keepsWrites: access === "rw" && type !== "tmpfs" && !ANONYMOUS.test(source),
    }))
    .sort((a, b) => a.path.length - b.path.length);
}

function thisContainer(): Container {
  return {
    workingDirectory: process.cwd(),
    mountInfo: readFileSync("/proc/self/mountinfo", "utf8"),
    hasData(directory) {
      try {
        return statSync(`${directory}/member`).isDirectory();
      } catch (error) {
        return codeOf(error) === "ENOENT" || codeOf(error) === "ENOTDIR" ? false : undefined;
      }
    },
  };
}
