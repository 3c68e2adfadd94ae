/** Copies the pages of the manual, and lets VitePress make a site of the copy. */
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import { root } from "../scripts/ensure.mjs";
import { navigationOf, pagesOf } from "../scripts/manual/contents.ts";
import { copyManual } from "../scripts/manual/copy.ts";
import { replaceLinks } from "../scripts/manual/links.ts";

/** `srcDir` and `outDir` of .vitepress/config.ts. */
const PAGES = join(import.meta.dirname, "dist/pages");
const SITE = join(import.meta.dirname, "dist/html");

/** Returns the folder of the site. `base` is the path at which a web server will show it. */
export async function buildSite(base: string): Promise<string> {
  const pages = pagesOf(root);
  // VitePress would wrap the error of this check in one about its configuration.
  navigationOf(root);
  rmSync(PAGES, { recursive: true, force: true });
  copyManual(root, pages, PAGES);
  makeReadmeTheStartPage(pages);
  // This import takes seconds, so it comes after the checks.
  const { build } = await import("vitepress");
  await build(import.meta.dirname, { base });
  return SITE;
}

function makeReadmeTheStartPage(pages: readonly string[]): void {
  for (const page of pages) {
    const markdown = replaceLinks(page, readFileSync(join(PAGES, page), "utf8"), (link) => {
      if (link.target !== "README.md") return link.markdown;
      return `[${link.text}](${posix.relative(posix.dirname(page), "index.md")}${link.anchor && `#${link.anchor}`})`;
    });
    writeFileSync(join(PAGES, page), markdown);
  }
  renameSync(join(PAGES, "README.md"), join(PAGES, "index.md"));
}
