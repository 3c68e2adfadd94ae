import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "vitest";
import { emptyFolder, succeed, type Tools } from "./packed.ts";

export interface ModuleSystem {
  readonly name: string;
  readonly language: "js" | "ts";
  /** `type` in package.json. */
  readonly type: "commonjs" | "module";
  /** `module` in tsconfig.json. */
  readonly module: "commonjs" | "node16" | "nodenext" | "preserve";
  readonly runner: "jest" | "vitest" | "node:test";
}

export const MODULE_SYSTEMS: readonly ModuleSystem[] = [
  { name: "JavaScript, `require`", language: "js", type: "commonjs", module: "node16", runner: "jest" },
  { name: "JavaScript, `import`", language: "js", type: "module", module: "nodenext", runner: "node:test" },
  { name: "TypeScript 5, `commonjs`", language: "ts", type: "commonjs", module: "commonjs", runner: "jest" },
  { name: "TypeScript 5, `node16`", language: "ts", type: "commonjs", module: "node16", runner: "node:test" },
  { name: "TypeScript 5, `nodenext`", language: "ts", type: "module", module: "nodenext", runner: "vitest" },
  // `preserve` implies "moduleResolution": "bundler".
  { name: "TypeScript 5, `bundler`", language: "ts", type: "module", module: "preserve", runner: "vitest" },
];

/** The installed grpc-js must get the real timers, wherever a package manager has put it. */
const FAKE_TIMERS = { jest: "jest.useFakeTimers();", vitest: "vi.useFakeTimers();", "node:test": "" };

const IMPORTS = {
  "node:assert": "equal",
  "node:module": "createRequire",
  quorate: "startMember",
  "quorate/client": "CompactedError, RequestError, connect",
  "quorate/client/message-pack": "messagePack",
  "quorate/testing": "testCluster",
  "quorate-client": "RequestError as SmallError, connect as connectSmall",
  "quorate-client/message-pack": "messagePack as smallMessagePack",
};

/** Valid as JavaScript and as TypeScript. A wrong call that compiles shows that a type has become `any`. */
const PROGRAM = `
async function misuse() {
  // @ts-expect-error
  await startMember({ dataDirectory: "x" });
  // @ts-expect-error
  (await testCluster()).foo;
  // @ts-expect-error
  (await connect("x").get("k"))?.foo;
  // @ts-expect-error
  connectSmall(5, 6);
  // @ts-expect-error
  (await connectSmall("x").get("k"))?.foo;
  // @ts-expect-error
  messagePack().foo;
  // @ts-expect-error
  smallMessagePack().foo;
}

async function check() {
  const cluster = await testCluster();
  const [db, small] = [cluster.connect(), connectSmall(cluster.endpoints)];
  try {
    await db.as(messagePack()).put("k", 7);
    equal((await small.as(smallMessagePack()).get("k"))?.value, 7);
    equal(typeof startMember, "function");

    equal((await db.get("k", { revision: 99 }).catch((error) => error)) instanceof RequestError, true);
    equal((await small.get("k", { revision: 99 }).catch((error) => error)) instanceof SmallError, true);
    const required = createRequire(process.cwd() + "/");
    equal(required("quorate/client").CompactedError, CompactedError);
    equal(required("quorate-client").RequestError, SmallError);
  } finally {
    small.close();
    await cluster.stop();
  }
}
`;

/** Writes a program that uses both packages, and a test of it, into a new folder of the project. Returns that folder. */
export async function writeProgram(
  project: string,
  system: ModuleSystem,
  options: { readonly skipLibCheck: boolean },
): Promise<string> {
  const folder = await emptyFolder(project, system.name.replaceAll(/\W/g, ""));
  const source = `program.${system.language}`;
  const hasImport = system.type === "module";
  const compiled = system.language === "ts" ? {} : { checkJs: true, allowJs: true, noEmit: true };
  const compilerOptions = { module: system.module, target: "es2022", strict: true, ...compiled, ...options };
  const program = "./program.js";
  const files = {
    "package.json": JSON.stringify({ type: system.type, jest: { transform: {} } }),
    "tsconfig.json": JSON.stringify({ compilerOptions, files: [source] }),
    [source]:
      hasImport || system.language === "ts"
        ? `${importing(IMPORTS, true)}${PROGRAM}export { check };`
        : `${importing(IMPORTS, false)}${PROGRAM}exports.check = check;`,
    "main.js": `${importing({ [program]: "check" }, hasImport)}check().then(() => console.log("checked"));`,
    "a.test.js": `${importing({ [program]: "check", ...(system.runner === "node:test" && { "node:test": "test" }) }, hasImport)}
      ${FAKE_TIMERS[system.runner]}
      test("check", () => check(), ${system.runner === "node:test" ? "" : "120_000"});`,
  };
  for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text);
  return folder;
}

/** Runs a compiled program with Node and with a test runner. Rejects if one of them fails. */
export async function runProgram(folder: string, system: ModuleSystem, tools: Tools): Promise<void> {
  const node = (...args: string[]) => succeed(folder, process.execPath, ...args);
  expect(await node("main.js")).toMatchObject({ stdout: "checked\n", stderr: "" });
  const runners = {
    jest: [tools.jest, "--cacheDirectory", join(folder, ".cache")],
    vitest: [tools.vitest, "run", "--globals"],
    "node:test": ["--test"],
  };
  await node(...runners[system.runner], "a.test.js");
}

function importing(modules: Readonly<Record<string, string>>, hasImport: boolean): string {
  const lines = Object.entries(modules).map(([module, names]) =>
    hasImport
      ? `import { ${names} } from "${module}";\n`
      : `const { ${names.replaceAll(" as ", ": ")} } = require("${module}");\n`,
  );
  return lines.join("");
}
