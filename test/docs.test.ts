import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { anchorsOf, brokenLinks } from "../scripts/manual/links.ts";
import { parseConfig } from "../src/server/config/config.ts";
import { block, blocksIn, blocksTakenBy, commandsOf, LAST_LINE } from "./manual/blocks.ts";
import { root } from "./support/cluster.ts";
import { projectFiles } from "./support/project-files.ts";

const pages = projectFiles(/\.md$/);
const read = (file: string): string => readFileSync(join(root, file), "utf8");

describe("the manual", () => {
  test("has no block of commands that no test runs (see test/manual/blocks.ts)", () => {
    const sources = projectFiles(/^test\/.*\.test\.ts$/).map(read);
    const taken = sources.filter((source) => source.endsWith(LAST_LINE)).flatMap(blocksTakenBy);
    // This block of the README lists alternatives. Each of them runs as part of docs/install.md.
    const alternatives = block("npm run release\nsudo");
    expect(taken.flatMap(commandsOf)).toEqual(expect.arrayContaining(commandsOf(alternatives)));
    expect(blocksIn("sh").filter((text) => !taken.includes(text))).toEqual([alternatives]);
  });

  test("has a valid configuration file", () => {
    const file = block("join-token-file: /etc/quorate.token", "yaml");
    const parsed = parseConfig(["--config-file=quorate.yaml"], {}, () => file);
    expect(parsed).toMatchObject({ kind: "run", config: { name: "quorate1", warnings: [] } });
  });

  test("names only npm scripts that exist", () => {
    const { scripts } = JSON.parse(read("package.json")) as { scripts: object };
    const named = /(?<=\bnpm\s+run\s+(?:-[\w-]+\s+)*)\w+(?:[:-]\w+)*|(?<=\bnpm\s+)(?:start|test)\b/g;
    expect(unknown(named, (name) => name in scripts)).toEqual([]);
  });

  test("names only files in scripts/ that exist", () => {
    expect(unknown(/(?<!\w\/)\bscripts\/[\w/-]+(?:\.\w+)+/g, (file) => existsSync(join(root, file)))).toEqual([]);
  });
});

/** Returns the matches in all pages that name nothing that exists. */
function unknown(pattern: RegExp, exists: (name: string) => boolean): string[] {
  const named = pages.flatMap((page) => (read(page).match(pattern) ?? []).map((name) => ({ page, name })));
  expect(named).not.toEqual([]);
  return named.filter(({ name }) => !exists(name)).map(({ page, name }) => `${page}: ${name}`);
}

test("links between Markdown pages lead to a file and a heading that exist", () => {
  expect(brokenLinks(root, pages)).toEqual([]);
});

test("the library's manual and reference link only to each other, because the npm packages have no other pages", () => {
  const links = (read("docs/library.md") + read("docs/api.md")).match(/(?<=\]\()(?!https?:)[^)#\s]+(?=[)#])/g);
  expect(new Set(links)).toEqual(new Set(["library.md", "api.md"]));
});

test("each alert names a section of the manual", () => {
  const [, ...alerts] = readFileSync(join(root, "monitoring/alerts.yml"), "utf8").split("- alert: ");
  for (const alert of alerts) {
    const [, link = "none"] = /runbook_url: docs\/(.+)/.exec(alert) ?? [];
    for (const choice of link.split(/\{\{.*?\}\}/).filter(Boolean)) {
      const [page = "", anchor] = choice.split("#");
      expect(anchorsOf(readFileSync(join(root, "docs", page), "utf8")), alert).toContain(anchor);
    }
  }
});

test("files and folders named in Markdown pages exist", () => {
  const missing = pages.flatMap((page) => {
    const named = readFileSync(join(root, page), "utf8").matchAll(
      /`((?:bench|bin|docs|proto|raft|scripts|src|storage|test)\/[\w./-]*)`/g,
    );
    return [...named].flatMap(([, path = ""]) => (existsSync(join(root, path)) ? [] : [`${page}: ${path}`]));
  });
  expect(missing).toEqual([]);
});

test("each trace of the architecture names code that is there", () => {
  const page = readFileSync(join(root, "docs/architecture.md"), "utf8");
  const [, traces = ""] = /^## Traces\n([\s\S]*?)^## /m.exec(page) ?? [];
  const sections = traces.split(/^### /m).slice(1);
  expect(sections).toHaveLength(5);
  for (const section of sections) {
    const steps = [...section.matchAll(/^(\d+)\. `([^`]+)` ((?:`[^`]+`(?:, )?)+):/gm)];
    expect(steps.map(([, number]) => Number(number))).toEqual(section.match(/^\d+(?=\. )/gm)?.map(Number));
    for (const [, , file = "", names = ""] of steps) {
      const code = readFileSync(join(root, file), "utf8");
      for (const name of names.match(/#?\w+/g) ?? []) expect(code, `${file}: ${name}`).toMatch(definitionOf(name));
    }
  }
});

/** A class, function, constant, method or property of this name. */
function definitionOf(name: string): RegExp {
  return new RegExp(`(?:class|function|const) ${name}\\b|^  (?:async |readonly )?${name}(?: =|\\(|: \\{)`, "m");
}
