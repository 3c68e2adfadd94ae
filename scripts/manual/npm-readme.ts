/**
 * npm packs README.md from the clone, and has no setting for another file. Most of its links lead to pages that the package
 * lacks. So `prepack` replaces the README by a copy without those links, and `postpack` puts the original back.
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withLinksTo } from "./copy.ts";
import { checkLinks } from "./links.ts";

const README = "README.md";
/** npm would pack a file whose name begins with "README". */
const ORIGINAL = ".original-README.md";
const NOTE = "<!-- This is the copy for the npm package. In a clone, `npm run postpack` puts the original back. -->\n";

/** Throws, and changes nothing, if a page of the package has a dead link. */
export function replaceReadme(root: string): void {
  restoreReadme(root);
  const read = (file: string): string => readFileSync(join(root, file), "utf8");
  const { files } = JSON.parse(read("package.json")) as { files: string[] };
  const packed = [README, "LICENSE", ...files];
  checkLinks(root, packed);
  for (const page of files.filter((file) => file.endsWith(".md"))) {
    if (withLinksTo(packed, page, read(page)) !== read(page)) {
      throw new Error(
        `${page} links to a file that the npm package lacks: remove the link, or add the file to "files"`,
      );
    }
  }
  const copy = NOTE + withLinksTo(packed, README, read(README));
  renameSync(join(root, README), join(root, ORIGINAL));
  writeFileSync(join(root, README), copy);
}

/** Also repairs the clone after an interrupted `npm pack`. It never overwrites a README that is not the copy. */
export function restoreReadme(root: string): void {
  const readme = join(root, README);
  if (readFileSync(readme, "utf8").startsWith(NOTE) && existsSync(join(root, ORIGINAL))) {
    renameSync(join(root, ORIGINAL), readme);
  }
}
