/** The pages of the site and its navigation. Both follow from the links of the README. */
import { readdirSync, readFileSync } from "node:fs";
import { join, sep } from "node:path";
import { checkLinks, type Link, linksOf } from "./links.ts";

export interface Group {
  /** Such as "Guide". Several groups can belong to one part. */
  readonly part: string;
  /** Empty if the pages stand directly below their part. */
  readonly subject: string;
  readonly pages: readonly { readonly title: string; readonly path: string }[];
}

const README = "README.md";
/** The first cell is "Part" or "Part: Subject". */
const ROW = /^\| ([^:|]+)(?:: ([^|]+))? \| (.*\]\(.*) \|$/gm;
const isToPage = ({ target }: Link): boolean => target.endsWith(".md");
const read = (root: string, page: string): string => readFileSync(join(root, page), "utf8");

/** Returns the README and all pages that links lead to from there. Throws if one of them has a dead link. */
export function pagesOf(root: string): string[] {
  const pages = new Set([README]);
  for (const page of pages) {
    checkLinks(root, [page]);
    for (const { target } of linksOf(page, read(root, page)).filter(isToPage)) pages.add(target);
  }
  return [...pages];
}

/**
 * Returns a group for each row of the README's table "Documentation", and a last group with the other pages to which the
 * README links. Throws if the table lacks a page of docs/.
 */
export function navigationOf(root: string): Group[] {
  const readme = read(root, README);
  const section = readme.split(/^## /m).find((text) => text.startsWith("Documentation\n")) ?? "";
  const groups = [...section.matchAll(ROW)].map(([, part = "", subject = "", cell = ""]) => ({
    part,
    subject,
    pages: linksOf(README, cell).map(({ text, target }) => ({ title: capitalized(text), path: target })),
  }));
  const listed = new Set([README, ...groups.flatMap(({ pages }) => pages.map(({ path }) => path))]);

  const missing = readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" })
    .map((file) => `docs/${file.replaceAll(sep, "/")}`)
    .filter((path) => path.endsWith(".md") && !listed.has(path));
  if (missing.length > 0) throw new Error(`add ${missing.join(", ")} to the table "Documentation" of ${README}`);

  const linked = linksOf(README, readme).filter(isToPage);
  const others = [...new Set(linked.map(({ target }) => target))].filter((path) => !listed.has(path));
  const titleOf = (path: string): string => /^# (.*)/m.exec(read(root, path))?.[1] ?? path;
  return [...groups, { part: "More", subject: "", pages: others.map((path) => ({ title: titleOf(path), path })) }];
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
