import { createRequire } from "node:module";
import { dirname } from "node:path";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";

/** Paths of native modules by the names of their packages. */
export type NativeFiles = Readonly<Record<string, string>>;

/** Threads inherit the data under this key. */
const FILES = "quorate:native-files";

/** From now on, this thread and new ones load these files instead of packages. The single executable has no packages. */
export function useNativeFiles(files: NativeFiles): void {
  setEnvironmentData(FILES, files);
}

/** Returns the exports of a package with native code. Throws if the package has no module for this system. */
export function nativeModule<Exports>(name: string): Exports {
  const file = (getEnvironmentData(FILES) as NativeFiles | undefined)?.[name];
  return file === undefined ? createRequire(import.meta.url)(name) : loadNativeFile(file);
}

/**
 * Returns the native module of a package that finds it with node-gyp-build, without the package's JavaScript. Threads that start
 * later need no file for it.
 */
export function prebuiltModule<Exports>(name: string): Exports {
  const files = getEnvironmentData(FILES) as NativeFiles | undefined;
  const file = files?.[name] ?? prebuiltFile(name);
  useNativeFiles({ ...files, [name]: file });
  return loadNativeFile(file);
}

function prebuiltFile(name: string): string {
  const manifest = createRequire(import.meta.url).resolve(`${name}/package.json`);
  return createRequire(manifest)("node-gyp-build").path(dirname(manifest));
}

/** A file that this process has loaded before need not exist any more: the C library knows it by its path. */
export function loadNativeFile<Exports>(path: string): Exports {
  const module = { exports: {} };
  process.dlopen(module, path);
  return module.exports as Exports;
}
