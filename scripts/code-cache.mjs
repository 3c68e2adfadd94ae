/** Writes main.cache: the code that V8 has compiled for main.js. src/start.ts reads it. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Script } from "node:vm";

export async function writeCodeCache(folder) {
  const script = new Script(readFileSync(join(folder, "main.js"), "utf8"));
  writeFileSync(join(folder, "main.cache"), script.createCachedData());
}
