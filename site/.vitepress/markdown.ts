/** Makes VitePress read the pages as GitHub does. */
import type { MarkdownRenderer } from "vitepress";

export function likeGitHub(md: MarkdownRenderer): void {
  // HTML is switched off, so that `<key>` stays text. Comments would then become text too.
  md.core.ruler.before("block", "comments", (state) => {
    state.src = state.src.replaceAll(/^<!--.*-->$/gm, "");
  });

  // Vue would evaluate the text in double braces.
  const render = md.renderer.render.bind(md.renderer);
  md.renderer.render = (...all) => render(...all).replaceAll("{{", "&#123;&#123;");

  // theme/diagrams.ts draws these in the browser.
  const { fence } = md.renderer.rules;
  if (fence === undefined) throw new Error("VitePress has no rule `fence`: adapt site/.vitepress/markdown.ts");
  md.renderer.rules.fence = (tokens, index, ...rest) => {
    const token = tokens[index];
    if (token?.info !== "mermaid") return fence(tokens, index, ...rest);
    return `<div class="diagram" data-source="${encodeURIComponent(token.content)}"></div>\n`;
  };
}
