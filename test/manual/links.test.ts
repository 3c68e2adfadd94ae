/** The check of links, and the copies of the manual that the packages ship. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { navigationOf } from "../../scripts/manual/contents.ts";
import { copyManual, withLinksTo } from "../../scripts/manual/copy.ts";
import { anchorsOf, brokenLinks } from "../../scripts/manual/links.ts";
import { replaceReadme, restoreReadme } from "../../scripts/manual/npm-readme.ts";
import { root } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "quorate-links-"));
  return () => rmSync(folder, { recursive: true });
});

const read = (file: string): string => readFileSync(join(folder, file), "utf8");

function write(files: Record<string, string>): void {
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), text);
  }
}

test("anchors are those of GitHub", () => {
  const page = "# Use etcd's `--join`\n## A [link](a.md)\n## Twice\n## Twice\n- item\n  ```sh\n# comment\n  ```\n";
  expect([...anchorsOf(page)]).toEqual(["use-etcds---join", "a-link", "twice", "twice-1"]);
});

test.each([
  ["[a](b.md#b) [a](#a) [a](https://example.com/#x) ![a](b.md)", []],
  ["`[a](none.md)` <!-- [a](none.md) -->\n```ts\nall[0](none)\n```", []],
  ["[two\nlines](none.md)", ["there is no file none.md"]],
  ["[`code`](b.md#a)", ["b.md has no such heading"]],
  ["[a](#b)", ["a.md has no such heading"]],
  ["![a](none.svg)", ["there is no file none.svg"]],
  ["[a](../)", ["there is no file ../"]],
  ['[a](b.md "title")', ["write this link as"]],
  ["[a]: b.md", ["write this link as"]],
])("the check of %j", (text, faults) => {
  write({ "a.md": `# A\n\n${text}\n`, "b.md": "# B\n" });
  expect(brokenLinks(folder, ["a.md"])).toEqual(faults.map((fault) => expect.stringContaining(fault)));
});

describe("a link to a file that a copy lacks", () => {
  const page = "[kept](b.md#b), [the unit](../x/a.service), [`c.md`](c.md#c), ![a plot](p.svg)";

  test("becomes text", () => {
    expect(withLinksTo(["docs/b.md"], "docs/a.md", page, {})).toBe(
      "[kept](b.md#b), the unit (`x/a.service`), `docs/c.md`, a plot (`docs/p.svg`)",
    );
  });

  test("leads to the repository, if there is one", () => {
    const env = { GITHUB_SERVER_URL: "https://example.com", GITHUB_REPOSITORY: "o/r", GITHUB_SHA: "12ab" };
    expect(withLinksTo(["docs/b.md"], "docs/a.md", page, env).replaceAll("https://example.com/o/r", "URL")).toBe(
      "[kept](b.md#b), [the unit](URL/blob/12ab/x/a.service), [`c.md`](URL/blob/12ab/docs/c.md#c), " +
        "![a plot](URL/raw/12ab/docs/p.svg)",
    );
  });

  test("must still be right in the source", () => {
    write({ "a.md": "[b](b.md#none)", "b.md": "# B" });
    expect(() => copyManual(folder, ["a.md"], join(folder, "copy"))).toThrow("b.md has no such heading");
  });
});

test("the README's table has every page of docs/", () => {
  const pages = navigationOf(root).flatMap((group) => group.pages);
  expect(pages).toContainEqual({ title: "Tutorial", path: "docs/tutorial.md" });
});

test("the manual of the tarball and the Debian package has its pictures, and no dead link", async () => {
  const script = 'import("./scripts/release/release-files.mjs").then(({ putManual }) => putManual(process.argv[1]))';
  expect(await run(process.execPath, ["--eval", script, folder], { cwd: root })).toMatchObject({ code: 0 });
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" });
  expect(files).toEqual(expect.arrayContaining(["docs/repair.md", "bench/production.svg", "monitoring/alerts.yml"]));
  const pages = files.filter((file) => file.endsWith(".md"));
  expect(brokenLinks(folder, pages)).toEqual([]);
});

describe("the README of the npm package", () => {
  const README = "[library](docs/library.md), [run](docs/run.md)\n";
  beforeEach(() => {
    const manifest = JSON.stringify({ files: ["docs/library.md"] });
    write({ "package.json": manifest, "README.md": README, "docs/library.md": "", "docs/run.md": "" });
  });

  test("links only to packed pages, and the original comes back, also after an interrupted pack", () => {
    const before = readdirSync(folder);
    replaceReadme(folder);
    replaceReadme(folder);
    expect(read("README.md")).toContain("[library](docs/library.md), ");
    expect(read("README.md")).not.toContain("](docs/run.md)");
    restoreReadme(folder);
    expect([read("README.md"), readdirSync(folder)]).toEqual([README, before]);
  });

  test("does not replace a README that was written after an interrupted pack", () => {
    replaceReadme(folder);
    write({ "README.md": "newer" });
    restoreReadme(folder);
    expect(read("README.md")).toBe("newer");
  });

  test("stays as it is if a packed page links to a page that is not packed", () => {
    write({ "docs/library.md": "[run](run.md)" });
    expect(() => replaceReadme(folder)).toThrow("docs/library.md links to a file that the npm package lacks");
    expect(read("README.md")).toBe(README);
  });
});
