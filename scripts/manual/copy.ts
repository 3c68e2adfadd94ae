/** Copies a part of the manual for the site or a package, so that the copy has no dead link. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { checkLinks, type Link, linksOf, replaceLinks } from "./links.ts";

/** Copies files with the pictures that they show. Throws if a page has a dead link. Returns the paths of all copies. */
export function copyManual(root: string, files: readonly string[], folder: string): string[] {
  checkLinks(root, files);
  const read = (file: string): Buffer => readFileSync(join(root, file));
  const pages = files.filter((file) => file.endsWith(".md"));
  const pictures = pages.flatMap((page) => linksOf(page, read(page).toString())).filter((link) => link.isPicture);
  const copied = [...new Set([...files, ...pictures.map(({ target }) => target)])];
  for (const file of copied) {
    const content = pages.includes(file) ? withLinksTo(copied, file, read(file).toString()) : read(file);
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), content);
  }
  checkLinks(folder, pages);
  return copied;
}

/**
 * Returns a page for a copy that has only the files in `present`. A link to any other file leads to the repository if
 * the variables of GitHub Actions name one. Otherwise it becomes text, with the path of the file.
 */
export function withLinksTo(present: readonly string[], page: string, markdown: string, env = process.env): string {
  return replaceLinks(page, markdown, (link) => {
    return present.includes(link.target) ? link.markdown : (inRepository(link, env) ?? asText(link));
  });
}

function inRepository({ text, isPicture, target, anchor }: Link, env: NodeJS.ProcessEnv): string | undefined {
  const { GITHUB_SERVER_URL: server, GITHUB_REPOSITORY: repository, GITHUB_SHA: commit } = env;
  if (!server || !repository || !commit) return undefined;
  if (isPicture) return `![${text}](${server}/${repository}/raw/${commit}/${target})`;
  return `[${text}](${server}/${repository}/blob/${commit}/${target}${anchor && `#${anchor}`})`;
}

function asText({ text, target }: Link): string {
  const isNameOfFile = posix.basename(text.replaceAll("`", "")) === posix.basename(target);
  return isNameOfFile ? `\`${target}\`` : `${text} (\`${target}\`)`;
}
