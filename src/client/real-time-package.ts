import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname } from "node:path";
import { compileFunction, runInThisContext } from "node:vm";
import * as timers from "../platform/timers.ts";

const GLOBALS = {
  setTimeout: timers.setTimeout,
  clearTimeout: timers.clearTimeout,
  setInterval: timers.setInterval,
  clearInterval: timers.clearInterval,
  setImmediate: timers.setImmediate,
  clearImmediate: timers.clearImmediate,
  process: Object.create(process, { nextTick: { value: timers.nextTick } }),
  Date: class extends timers.RealDate {
    static override now = timers.wallNow;
  },
};

/**
 * Loads a new instance of an installed CommonJS package, whose files see the real timers and the real clock even while a test
 * replaces the global ones. The instance that `require` returns is not changed. `importer` is the path of a file that depends on
 * the package.
 */
export function requireWithRealTime(name: string, importer: string): unknown {
  const modules = new Map<string, { exports: unknown }>();

  function load(filename: string): unknown {
    const loaded = modules.get(filename);
    if (loaded !== undefined) return loaded.exports;
    const module = { exports: {} };
    modules.set(filename, module);
    const context = {
      module,
      exports: module.exports,
      require: requireOf(filename),
      __filename: filename,
      __dirname: dirname(filename),
    };
    // The globals are in an outer scope, because a file may declare the same names.
    const source = `return function (${Object.keys(context)}) {${readFileSync(filename, "utf8")}\n}`;
    const run = compile(source, Object.keys(GLOBALS), filename)(...Object.values(GLOBALS));
    run.apply(module.exports, Object.values(context));
    return module.exports;
  }

  /** Node loads JSON files and other packages. */
  function requireOf(filename: string): NodeJS.Require {
    const ordinary = createRequire(filename);
    return Object.assign((id: string) => {
      if (!id.startsWith(".")) return ordinary(id);
      const path = ordinary.resolve(id);
      return /\.c?js$/.test(path) ? load(path) : ordinary(path);
    }, ordinary);
  }

  return load(createRequire(importer).resolve(name));
}

/**
 * Compiles a function in the context of this module, because grpc-js checks its arguments with `instanceof Object`. Jest has a
 * context for each test file, which only `Function` reaches. Other programs may forbid `Function` with a flag of Node.
 */
function compile(source: string, parameters: string[], filename: string) {
  return runInThisContext("Object") === Object
    ? compileFunction(source, parameters, { filename })
    : new Function(...parameters, `${source}\n//# sourceURL=${filename}`);
}
