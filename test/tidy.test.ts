import { readFileSync } from "node:fs";
import { basename, dirname, join, normalize } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { projectFiles } from "./support/project-files.ts";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
const files = projectFiles(/^(proto|raft|storage|src)\/.*\.tsx?$/);

interface Import {
  readonly file: string;
  /** A path from the root for relative imports, else the package's name. */
  readonly target: string;
}

function importsOf(file: string): Import[] {
  const text = readFileSync(join(root, file), "utf8");
  const found: Import[] = [];
  for (const match of text.matchAll(/^(import|export)\s+(?:[^"';]*?\sfrom\s+)?"([^"]+)"/gm)) {
    found.push({ file, target: resolve(file, match[2] as string) });
  }
  for (const match of text.matchAll(/\bimport\(\s*"([^"]+)"\s*\)/g)) {
    found.push({ file, target: resolve(file, match[1] as string) });
  }
  return found;
}

function resolve(file: string, target: string): string {
  return target.startsWith(".") ? normalize(join(dirname(file), target)) : target;
}

const all = files.flatMap(importsOf);

/** Fails if the zone has no imports, because a rule for a folder that has moved would hold without checking anything. */
function violations(zone: RegExp, allowed: RegExp): string[] {
  const imports = all.filter(({ file }) => zone.test(file));
  expect(imports, String(zone)).not.toEqual([]);
  return imports.filter(({ target }) => !allowed.test(target)).map(({ file, target }) => `${file} imports ${target}`);
}

/** The layers of src/, each with its group. A file imports only from its own layer and from layers before it. */
const LAYERS = [
  ["platform/", "shared"],
  ["api/", "shared"],
  ["client/", "library"],
  ["server/state/", "server"],
  ["server/watch/", "server"],
  ["server/peer/", "server"],
  ["server/config/", "server"],
  ["server/datadir/", "server"],
  ["server/replication/", "server"],
  ["server/archive/", "server"],
  ["server/recovery/", "server"],
  ["server/member/", "server"],
  ["server/lifecycle/", "server"],
  ["server/services/", "server"],
  ["server/client-port/", "server"],
  ["server/peer-access.ts", "server"],
  ["server/node-host.ts", "server"],
  ["server/serve.ts", "server"],
  ["embed/", "library"],
  ["tools/cli/", "tools"],
  ["tools/doctor/", "tools"],
  ["tools/console/", "tools"],
  ["executable/", "program"],
  ["main.ts", "program"],
  ["start.ts", "program"],
] as const;

const layerOf = (file: string): number => LAYERS.findIndex(([path]) => file.startsWith(`src/${path}`));
const groupOf = (file: string): string | undefined => LAYERS[layerOf(file)]?.[1];
const withinSrc = all.filter(({ file, target }) => file.startsWith("src/") && target.startsWith("src/"));

describe("import rules (docs/architecture.md)", () => {
  test("the walk sees the tree", () => {
    expect(files.length).toBeGreaterThan(60);
    expect(all.length).toBeGreaterThan(200);
  });

  test("1: proto/ and raft/ import only themselves; storage/ also raft's types, assert and proto", () => {
    expect(violations(/^proto\//, /^proto\//)).toEqual([]);
    expect(violations(/^raft\//, /^raft\//)).toEqual([]);
    expect(
      violations(
        /^storage\//,
        /^(storage|proto)\/|^raft\/(types|assert)\.ts$|^node:|^koffi$|^classic-level$|^snappy$|^@node-rs/,
      ),
    ).toEqual([]);
  });

  test("2: mvcc knows only the backend's interface; state only mvcc, that interface, wire types and API errors", () => {
    expect(
      violations(
        /^storage\/mvcc\//,
        /^storage\/(mvcc\/|backend\.ts|schema\.ts|crc32c\.ts|short-copy\.ts)|^raft\/(types|assert)\.ts$|^proto\//,
      ),
    ).toEqual([]);
    expect(
      violations(
        /^src\/server\/state\//,
        /^src\/(server\/state|api)\/|\/scheduling\/meter\.ts$|^storage\/(mvcc\/|backend\.ts|schema\.ts|stored-json|member-role\.ts)|^raft\/(types|assert)\.ts$|^proto\//,
      ),
    ).toEqual([]);
  });

  test("3: src/ has layers, and a file imports nothing from a layer above its own", () => {
    const sources = files.filter((file) => file.startsWith("src/"));
    expect(sources.filter((file) => layerOf(file) < 0)).toEqual([]);
    expect(new Set(sources.map(layerOf)).size).toBe(LAYERS.length);
    const upwards = withinSrc.filter(({ file, target }) => layerOf(target) > layerOf(file));
    expect(upwards.map(({ file, target }) => `${file} imports ${target}`)).toEqual([]);
  });

  test("4: replication, member and lifecycle know the peers only as an interface; only main.ts imports a subcommand", () => {
    expect(
      violations(
        /^src\/server\/(replication|member|lifecycle)\//,
        /^(?!src\/server\/peer\/)|^src\/server\/peer\/(transport|question|timeline-claim)\.ts$/,
      ),
    ).toEqual([]);
    const commands = /^src\/tools\//;
    const users = all.filter(({ file, target }) => commands.test(target) && !commands.test(file));
    expect([...new Set(users.map(({ file }) => file))]).toEqual(["src/main.ts"]);
  });

  test("5: services import no transport, raft or storage; only client-port.ts joins services and transports", () => {
    expect(
      violations(
        /^src\/server\/services\//,
        /^src\/(api|platform|server\/(services|member|state|watch|replication))\/|^proto\/|^raft\/(types|assert)\.ts$|^storage\/mvcc\/mvcc\.ts$|^node:buffer$/,
      ),
    ).toEqual([]);
    const joined = all.filter(
      ({ file, target }) => target.startsWith("src/server/services/") && !file.startsWith("src/server/services/"),
    );
    expect([...new Set(joined.map(({ file }) => file))]).toEqual(["src/server/client-port/client-port.ts"]);
  });

  test("5: the top of services/ has only the gRPC services, their list and their options", () => {
    const list = "src/server/services/client-services.ts";
    const top = files.filter((file) => dirname(file) === dirname(list));
    const listed = importsOf(list).map(({ target }) => target);
    expect(top.filter((file) => !listed.includes(file))).toEqual([list]);
  });

  test("6: no cycles, type-only and dynamic imports included; no barrels", () => {
    const graph = new Map<string, string[]>();
    for (const { file, target } of all) graph.set(file, [...(graph.get(file) ?? []), target]);
    const done = new Set<string>();
    const path: string[] = [];
    const cycles: string[] = [];
    const visit = (file: string): void => {
      if (path.includes(file)) cycles.push([...path.slice(path.indexOf(file)), file].join(" -> "));
      if (done.has(file) || path.includes(file)) return;
      path.push(file);
      for (const next of graph.get(file) ?? []) visit(next);
      path.pop();
      done.add(file);
    };
    for (const file of files) visit(file);
    expect(cycles).toEqual([]);
    expect(files.filter((file) => /(^|\/)index\.ts$/.test(file))).toEqual([]);
  });

  test("7: pure zones hold no async, timer, chance, clock, logger or node: import", () => {
    const zone = /^(raft|storage\/mvcc|src\/server\/state|src\/server\/watch)\/|^src\/platform\/scheduling\/meter\.ts$/;
    const pure = files.filter((file) => zone.test(file));
    expect(new Set(pure.map((file) => zone.exec(file)?.[0])).size).toBe(5);
    expect(violations(zone, /^(?!node:)(?!src\/platform\/(?!scheduling\/meter\.ts))[a-z]+\/.*\.ts$/)).toEqual([]);
    const banned =
      /\basync\b|\bawait\b|\bPromise\b|\bDate\b|Math\.random|\bset(Timeout|Interval|Immediate)\b|\bprocess\.|performance\.|localeCompare/;
    const found = pure.flatMap((file) =>
      code(file).flatMap((line, number) => (banned.test(line) ? [`${file}:${number + 1}: ${line.trim()}`] : [])),
    );
    expect(found).toEqual([]);
  });

  test("8: the groups import each other only as the picture shows", () => {
    const between = withinSrc.filter(({ file, target }) => groupOf(file) !== groupOf(target));
    const arrows = between.map(({ file, target }) => `${groupOf(file)} -> ${groupOf(target)}`);
    expect([...new Set(arrows)].filter((arrow) => !arrow.startsWith("program")).sort()).toEqual([
      "library -> server",
      "library -> shared",
      "server -> library",
      "server -> shared",
      "tools -> library",
      "tools -> server",
      "tools -> shared",
    ]);
    const importers = (from: string, to: string): string[] => [
      ...new Set(between.flatMap(({ file, target }) => (file.startsWith(from) && target.startsWith(to) ? file : []))),
    ];
    // A new member asks the cluster of a discovery service, as a client.
    expect(importers("src/server/", "src/client/")).toEqual(["src/server/client-port/rpc/grpc-registry.ts"]);
    expect(importers("src/tools/", "src/embed/")).toEqual([]);
  });
});

/** Lines with comments and the contents of strings taken out. */
function code(file: string): string[] {
  return readFileSync(join(root, file), "utf8")
    .replace(/\/\*[\s\S]*?\*\//g, (comment) => comment.replace(/[^\n]/g, ""))
    .split("\n")
    .map((line) => line.replace(/"(?:[^"\\]|\\.)*"|`[^`]*`/g, '""').replace(/\/\/.*$/, ""));
}

/** Codes such as W-12. Names of standards (SHA-256) and of flags are not codes. */
const CODE = /(?<![\w-]|namedCurve: ")(?:[GHRPDWLNVMXBOT]|TX)-\d+\b/g;

describe("comments, names and files", () => {
  test("comments and test names use only the codes that docs/facts.md defines", () => {
    const defined = new Set(readFileSync(join(root, "docs/facts.md"), "utf8").match(/(?<=^- \*\*)[A-Z]+-\d+/gm));
    expect(defined.size).toBeGreaterThan(100);
    const texts = projectFiles(/\.(ts|mjs|sh|md)$|^bin\//).filter(
      (file) => !/^test\/(facts|tidy)\.test\.ts$/.test(file),
    );
    const unknown = texts.flatMap((file) =>
      (readFileSync(join(root, file), "utf8").match(CODE) ?? [])
        .filter((found) => !defined.has(found))
        .map((found) => `${file}: ${found}`),
    );
    expect(unknown).toEqual([]);
  });

  test("a function called take... returns what it has removed (CONTRIBUTING.md, Glossary)", () => {
    // takeRole is a released method of the client library.
    const withoutResult = /\btake(?!Role\b)(?:[A-Z]\w*)?\([^)]*\): (?:Promise<)?(?:void|boolean)\b/g;
    expect(files.flatMap((file) => code(file).join("").match(withoutResult) ?? [])).toEqual([]);
  });

  test("a member with a fault is unfit, stalled, stuck or withdrawn (CONTRIBUTING.md, Glossary)", () => {
    const otherWords = /absen(?:t|ce)|unready|trouble|not_?serving/i;
    const ofServer = files.filter((file) => /^src\/(api|embed|server)\//.test(file));
    expect(ofServer.filter((file) => otherWords.test([file, ...code(file)].join("\n")))).toEqual([]);
  });

  test("only `ask` sends requests through the peer transport (CONTRIBUTING.md, Add a question)", () => {
    const senders = files.filter((file) => /transport\s*\??\.request\b/i.test(code(file).join("")));
    expect(senders).toEqual(["src/server/peer/question.ts"]);
  });

  test("only the configuration reads the default limits: a member gets its own from there", () => {
    const readers = files.filter((file) => code(file).some((line) => line.includes("DEFAULT_LIMITS")));
    expect(readers.map((file) => basename(file)).sort()).toEqual(["config.ts", "limits.ts"]);
  });

  test("package-lock.json names no download address", () => {
    expect(readFileSync(join(root, "package-lock.json"), "utf8")).not.toMatch(/"resolved":\s*"https?:/);
  });
});
