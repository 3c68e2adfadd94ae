/** Finds, replaces and checks the links of Markdown pages. The site, the packages and the tests all use this file. */
import { existsSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";

export interface Link {
  /** The whole link, as the page has it. */
  readonly markdown: string;
  readonly text: string;
  readonly isPicture: boolean;
  /** The path from the root. For a link within a page, it is the path of that page. */
  readonly target: string;
  /** Empty if the link has none. */
  readonly anchor: string;
}

const CODE_BLOCK = /^ *(?<fence>`{3,})[^`\n]*\n[\s\S]*?^ *\k<fence>$/gm;
const CODE_SPAN = /(?<ticks>`+)(?:.|\n(?!\n))+?\k<ticks>/g;
const COMMENT = /<!--[\s\S]*?-->/g;
const LINK = /(!?)\[([^[\]]*)\]\(([^)#\s]*)(?:#([^)\s]*))?\)/g;
/** Links with a title or with brackets in their text, definitions of references, and links in HTML. */
const OTHER_LINK = /\]\(.*|^ *\[[^\]]+\]: .*|<(?:a|img) .*/gm;
const HAS_SCHEME = /^[a-z]+:/;

const blank = (text: string): string => text.replaceAll(/[^\n]/g, " ");

/** Replaces code and comments by spaces, so that all other text keeps its position. */
function proseOf(markdown: string): string {
  return markdown.replaceAll(CODE_BLOCK, blank).replaceAll(CODE_SPAN, blank).replaceAll(COMMENT, blank);
}

/** Replaces each link to a file of the project. `page` is the path of the text from the root. */
export function replaceLinks(page: string, markdown: string, replace: (link: Link) => string): string {
  let result = "";
  let end = 0;
  for (const match of proseOf(markdown).matchAll(LINK)) {
    const [whole, mark = "", blankedText = "", path = "", anchor = ""] = match;
    if (HAS_SCHEME.test(path)) continue;
    const textStart = match.index + mark.length + 1;
    result += markdown.slice(end, match.index);
    end = match.index + whole.length;
    result += replace({
      markdown: markdown.slice(match.index, end),
      text: markdown.slice(textStart, textStart + blankedText.length),
      isPicture: mark === "!",
      target: path === "" ? page : posix.join(posix.dirname(page), path),
      anchor,
    });
  }
  return result + markdown.slice(end);
}

/** Returns the links to files of the project. */
export function linksOf(page: string, markdown: string): Link[] {
  const links: Link[] = [];
  replaceLinks(page, markdown, (link) => {
    links.push(link);
    return link.markdown;
  });
  return links;
}

/** The anchor that GitHub gives to the first heading with this text. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
    .replaceAll(" ", "-");
}

/** The anchors of a page's headings. GitHub appends a number to an anchor that the page already has. */
export function anchorsOf(markdown: string): Set<string> {
  const anchors = new Set<string>();
  for (const [, heading = ""] of markdown.replaceAll(CODE_BLOCK, "").matchAll(/^#+ (.*)$/gm)) {
    const first = anchorOf(heading.replaceAll(LINK, "$2"));
    let anchor = first;
    for (let number = 1; anchors.has(anchor); number++) anchor = `${first}-${number}`;
    anchors.add(anchor);
  }
  return anchors;
}

/** Describes the links whose file or heading does not exist. The paths of the pages are relative to `root`. */
export function brokenLinks(root: string, pages: readonly string[]): string[] {
  const read = (path: string): string => readFileSync(join(root, path), "utf8");
  const faultOf = ({ target, anchor }: Link): string | undefined => {
    if (target.startsWith("../") || !existsSync(join(root, target))) return `there is no file ${target}`;
    if (anchor === "" || (target.endsWith(".md") && anchorsOf(read(target)).has(anchor))) return undefined;
    return `${target} has no such heading`;
  };
  return pages.flatMap((page) => {
    const markdown = read(page);
    const dead = linksOf(page, markdown).flatMap((link) => {
      const fault = faultOf(link);
      return fault === undefined ? [] : [`${page}: ${link.markdown}: ${fault}`];
    });
    const unchecked = proseOf(markdown).replaceAll(LINK, "").match(OTHER_LINK) ?? [];
    return [...dead, ...unchecked.map((text) => `${page}: ${text}: write this link as [text](path#anchor)`)];
  });
}

/** Throws if one of the pages among `files` has a broken link. */
export function checkLinks(root: string, files: readonly string[]): void {
  const pages = files.filter((file) => file.endsWith(".md"));
  const broken = brokenLinks(root, pages);
  if (broken.length > 0) throw new Error(`correct these links in ${root}:\n  ${broken.join("\n  ")}`);
}
