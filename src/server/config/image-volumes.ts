/**
 * Finds the data directory in Quorate's image. Other images of etcd have other defaults and working directories, so a file that
 * was written for one of them mounts its volume where that image keeps the data.
 */
import { readFileSync, statSync } from "node:fs";
import { posix } from "node:path";
import { codeOf } from "../../../storage/is-error.ts";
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
  /** Undefined if the user of this process cannot know. */
  hasFile(path: string): boolean | undefined;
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

/** The image sets the first variable. Its entry point sets the second, but a pod with a `command` skips the entry point. */
export const isInImage = (env: Environment): boolean =>
  Boolean(env["QUORATE_IN_IMAGE"] || env["QUORATE_DEFAULT_DATA_DIR"]);

/** Throws ConfigError. */
export function withImageDataDir(
  settings: Settings,
  env: Environment,
  warnings: string[],
  openContainer = thisContainer,
): Settings {
  if (!isInImage(env)) return settings;
  const flags = new FlagReader(settings);
  const given = flags.text("data-dir");
  const container = openContainer();
  if (posix.isAbsolute(given)) {
    warnings.push(...besideVolume(container, given, flags.text("name")));
    return settings;
  }
  const usual = posix.resolve(
    container.workingDirectory,
    given || env["QUORATE_DEFAULT_DATA_DIR"] || `${flags.text("name")}.etcd`,
  );
  const relative = belowWorkingDirectories(container, given);
  const known = given
    ? { forNewData: relative, forOldData: relative }
    : knownDirectories(container, flags.text("name"));
  const value = choose(container, usual, known, warnings);
  const walDir = flags.text("wal-dir");
  if (walDir !== "" && !posix.isAbsolute(walDir) && value !== usual) {
    throw new ConfigError(
      `the data directory is ${value}, but the log would be in ${posix.resolve(container.workingDirectory, walDir)}: ` +
        "set --wal-dir to an absolute path on a volume",
    );
  }
  return new Map(settings).set("data-dir", { name: "data-dir", value });
}

/**
 * Returns the reasons why a member with this data directory must not bootstrap a cluster. Another image may have ignored the setting that
 * names the directory, as Bitnami's image does with ETCD_DATA_DIR.
 */
export function dataOnOtherVolumes(container: Container, dataDir: string, name: string): string[] {
  const { forOldData } = knownDirectories(container, name);
  return othersWithData(container, posix.resolve(container.workingDirectory, dataDir), forOldData).map((directory) =>
    container.hasData(directory)
      ? `${directory} has data, but the data directory is ${dataDir}: ${REMEDY}. For an empty cluster, remove that volume ` +
        `from the container, or rename ${directory}/member`
      : `${cannotSee(directory)}, or remove that volume from the container`,
  );
}

const cannotSee = (directory: string): string =>
  `cannot see whether ${directory} has data: run this container as the owner of that volume, ` +
  "which is user 1001 after Bitnami's image and user 0 after etcd's";

interface Directories {
  /** In the order of preference. */
  readonly forNewData: readonly string[];
  readonly forOldData: readonly string[];
}

function belowWorkingDirectories({ workingDirectory }: Container, relative: string): string[] {
  return [workingDirectory, ...WORKING_DIRECTORIES].map((folder) => posix.resolve(folder, relative));
}

function knownDirectories(container: Container, name: string): Directories {
  const inVolumes = VOLUMES.map((folder) => posix.resolve(folder, `${name}.etcd`));
  const forNewData = [BITNAMI, ...belowWorkingDirectories(container, `${name}.etcd`), ...inVolumes];
  return { forNewData, forOldData: [...forNewData, ...VOLUMES, ...OTHER_VOLUMES] };
}

function volumesOf({ mountInfo }: Container) {
  const mounts = mountsIn(mountInfo);
  const mountOf = (directory: string) => mounts.findLast(({ path }) => `${directory}/`.startsWith(`${path}/`));
  return { mountOf, isKept: (directory: string): boolean => mountOf(directory)?.keepsWrites === true };
}

/** Includes the directories into which this process cannot look. */
function othersWithData(container: Container, own: string, directories: readonly string[]): string[] {
  const { mountOf } = volumesOf(container);
  return [...new Set(directories)].filter(
    (directory) => directory !== own && mountOf(directory) !== undefined && container.hasData(directory) !== false,
  );
}

/** Returns a reason if the data directory is lost with the container, and a volume that was probably meant for it is unused. */
export function besideVolume(container: Container, directory: string, name: string): string[] {
  const { isKept } = volumesOf(container);
  const dataDir = posix.resolve(container.workingDirectory, directory);
  if (isKept(dataDir)) return [];
  const known = knownDirectories(container, name);
  const unused = [...othersWithData(container, dataDir, known.forOldData), ...known.forNewData].find(isKept);
  if (unused === undefined) return [];
  return [
    `the data directory ${dataDir} is lost with this container, and the volume for ${unused} is not used: ${REMEDY}`,
  ];
}

/** `usual` is the directory of a container without volumes. */
function choose(
  container: Container,
  usual: string,
  { forNewData, forOldData }: Directories,
  warnings: string[],
): string {
  const { mountOf, isKept } = volumesOf(container);
  const withData = othersWithData(container, usual, forOldData);
  const fresh = [usual, ...forNewData].find(isKept) ?? usual;

  if (container.hasData(usual) !== false) {
    const unused = [...withData, fresh].find((directory) => mountOf(directory) !== mountOf(usual));
    if (unused === undefined) return usual;
    const risk = isKept(usual) ? "" : `. ${usual} is lost with this container, so move its data to the volume`;
    warnings.push(`this member keeps using ${usual}, and does not use the volume for ${unused}${risk}`);
    return usual;
  }
  const unreadable = withData.find((directory) => container.hasData(directory) === undefined);
  if (unreadable !== undefined) throw new ConfigError(`${cannotSee(unreadable)}, or ${REMEDY}`);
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

export function thisContainer(): Container {
  return {
    workingDirectory: process.cwd(),
    mountInfo: readFileSync("/proc/self/mountinfo", "utf8"),
    hasData: (directory) => ifVisible(() => statSync(`${directory}/member`).isDirectory()),
    hasFile: (path) => ifVisible(() => statSync(path).isFile()),
  };
}

function ifVisible(look: () => boolean): boolean | undefined {
  try {
    return look();
  } catch (error) {
    return codeOf(error) === "ENOENT" || codeOf(error) === "ENOTDIR" ? false : undefined;
  }
}
