/** Lets the search find the row of an error message. By itself, VitePress finds only the heading above a long table. */
import type { MarkdownRenderer } from "vitepress";
import { anchorOf } from "../../scripts/manual/links.ts";

/** The title of the first column in a table of messages. */
const FIRST_COLUMN = /^(Message|Reason)$/;

/** Gives an anchor to each row of a table of messages, in the pages for users. */
export function anchorMessages(md: MarkdownRenderer): void {
  md.core.ruler.push("messages", ({ tokens, env }) => {
    if (!env.relativePath?.startsWith("docs/")) return;
    const anchors = new Set<string>();
    let hasMessages = false;
    for (const [index, token] of tokens.entries()) {
      if (token.type !== "tr_open") continue;
      const [cell, content] = tokens.slice(index + 1, index + 3);
      const text = content?.content ?? "";
      if (cell?.type === "th_open") {
        hasMessages = FIRST_COLUMN.test(text);
      } else if (hasMessages) {
        const first = `message-${anchorOf(text).split("-").filter(Boolean).slice(0, 8).join("-")}`;
        const anchor = anchors.has(first) ? `${first}-${anchors.size}` : first;
        anchors.add(anchor);
        token.attrSet("id", anchor);
      }
    }
  });
}

/** Prepares a page for the index of the search: each message becomes a heading, one level below that of its table. */
export function withMessagesAsSections(html: string): string {
  let level = 1;
  return html.replaceAll(/<h(\d) |<tr id="(.+?)">\s*<td>(.*?)<\/td>/g, (found, heading, anchor, message) => {
    if (heading === undefined) return `<h${level + 1}>${message}<a href="#${anchor}"></a></h${level + 1}>`;
    level = Number(heading);
    return found;
  });
}

/**
 * The factor for a section in the results of a search. A message that is part of the query comes first, because the other words of a
 * pasted line would favour long pages. The sections about symptoms come next, then the guide, then the reference, and
 * last the internals, the changelog and the pages for contributors.
 *
 * VitePress sends the text of this function to the browser, so it cannot use other names of this file.
 */
export function weightOf(url: string, _term: string, section?: Record<string, unknown>): number {
  if (url.includes("#message-")) {
    const query = document.querySelector<HTMLInputElement>("#localsearch-input")?.value ?? "";
    const messages = String(section?.["title"]).split(", ");
    if (messages.some((message) => query.includes(message))) return 1000;
  }
  const [, page] = /\/docs\/([\w-]+)\.html/.exec(url) ?? [];
  if (page === undefined || /^(architecture|design|faults|correctness|facts)$/.test(page)) return 0.3;
  if (url.includes("#message-") || /^(api|commands|flags|metrics|rare-cases)$/.test(page)) return 0.6;
  // The sections of this page are long, so they have some words of most queries.
  if (page === "library") return 0.7;
  return page === "troubleshooting" ? 1.5 : 1;
}
