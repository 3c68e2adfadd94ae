/** Jest runs each test file in a new context of V8, which lacks some of what Node adds to the main one. */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { createContext, runInContext } from "node:vm";
import { expect, test } from "vitest";
import { testCluster } from "../../src/embed/test-cluster.ts";
import { root } from "../support/cluster.ts";

function loadInNewContext(path: string): unknown {
  const own = new Set(runInContext("Object.getOwnPropertyNames(globalThis)", createContext()));
  const names = Object.getOwnPropertyNames(globalThis).filter((name) => !own.has(name));
  const context = createContext(Object.fromEntries(names.map((name) => [name, Reflect.get(globalThis, name)])));
  const modules = new Map<string, { exports: unknown; filename: string }>();
  const load = (file: string): unknown => {
    let module = modules.get(file);
    if (module === undefined) {
      module = { exports: {}, filename: file };
      modules.set(file, module);
      const require = (name: string) =>
        name.startsWith(".") ? load(join(dirname(file), name)) : createRequire(file)(name);
      const source = `(function (module, exports, require, __filename) {${readFileSync(file, "utf8")}\n})`;
      runInContext(source, context)(module, module.exports, require, file);
    }
    return module.exports;
  };
  return load(path);
}

test("a client in another context waits for a lock", async () => {
  const client = loadInNewContext(join(root, "dist/library/client.js"));
  const { connect } = client as typeof import("../../src/client/exports.ts");
  await using cluster = await testCluster();
  await using db = connect(cluster.endpoints.join());
  const first = await db.lock("a");
  await expect(db.lock("a", { signal: AbortSignal.timeout(500) })).rejects.toMatchObject({ name: "TimeoutError" });
  expect(first.signal.aborted).toBe(false);
});
