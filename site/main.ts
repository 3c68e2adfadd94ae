/** `npm run docs`: builds the site of the manual, and serves it or copies it into a directory. */
import { once } from "node:events";
import { cpSync } from "node:fs";
import { createServer } from "node:http";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import sirv from "sirv";
import { say } from "../scripts/ensure.mjs";
import { buildSite } from "./build.ts";

const USAGE = `usage: npm run docs [-- --port PORT]                builds the manual, and serves it on 127.0.0.1 (port 4173)
       npm run docs -- --build DIR [--base /PATH/]  builds it into DIR, for a web server that shows it at /PATH/`;

function readOptions(): { directory: string | undefined; base: string; port: number } {
  try {
    const text = { type: "string" } as const;
    const { build, base, port } = parseArgs({ options: { build: text, base: text, port: text } }).values;
    if (build === "") throw new Error("the directory after --build is empty");
    if (build === undefined && base !== undefined) throw new Error("--base needs --build");
    if (build !== undefined && port !== undefined) throw new Error("--build serves nothing, so it takes no --port");
    if (base !== undefined && !/^\/([\w.~-]+\/)*$/.test(base)) {
      throw new Error("--base must be a path that begins and ends with a slash");
    }
    if (port !== undefined && !(/^[1-9]\d*$/.test(port) && Number(port) <= 65_535)) {
      throw new Error("--port must be a number from 1 to 65535");
    }
    // npm has changed the directory.
    const directory = build && resolve(process.env.INIT_CWD ?? ".", build);
    return { directory, base: base ?? "/", port: Number(port ?? 4173) };
  } catch (error) {
    throw new Error(`${(error as Error).message}\n${USAGE}`);
  }
}

async function serve(site: string, port: number): Promise<void> {
  // With `dev`, the server reads the folder for each request, so it still works after another build.
  const server = createServer(sirv(site, { dev: true })).listen(port, "127.0.0.1");
  await once(server, "listening").catch((error: Error) => {
    throw new Error(`${error.message}: choose another port with \`npm run docs -- --port PORT\``);
  });
  say(`the manual is at http://127.0.0.1:${port}/ (Ctrl-C stops it)`);
}

try {
  const { directory, base, port } = readOptions();
  const site = await buildSite(base);
  if (directory === undefined) {
    await serve(site, port);
  } else {
    // VitePress empties the directory into which it builds, so it never gets one of the user.
    cpSync(site, directory, { recursive: true });
    say(`the manual is in ${directory}`);
  }
} catch (error) {
  say((error as Error).message);
  process.exitCode = 1;
}
