import { join } from "node:path";
import { defineConfig } from "vitepress";
import { navigationOf } from "../../scripts/manual/contents.ts";
import { anchorOf } from "../../scripts/manual/links.ts";
import { likeGitHub } from "./markdown.ts";
import { anchorMessages, weightOf, withMessagesAsSections } from "./messages.ts";

const sidebar = navigationOf(join(import.meta.dirname, "../..")).map(({ task, pages }) => ({
  text: task,
  items: pages.map(({ title, path }) => ({ text: title, link: `/${path}` })),
}));

export default defineConfig({
  title: "Quorate",
  description: "The manual of Quorate, a strongly consistent key-value store that speaks etcd's v3 API",
  srcDir: "dist/pages",
  outDir: "dist/html",
  cacheDir: "dist/cache",
  // Without an icon, browsers request /favicon.ico.
  head: [["link", { rel: "icon", href: "data:," }]],
  markdown: {
    anchor: { slugify: anchorOf },
    attrs: { disable: true },
    html: false,
    languageAlias: { cron: "shellscript" },
    config: (md) => md.use(likeGitHub).use(anchorMessages),
  },
  themeConfig: {
    sidebar,
    outline: [2, 3],
    search: {
      provider: "local",
      options: {
        disableDetailedView: true,
        miniSearch: { searchOptions: { boostDocument: weightOf } },
        _render: (markdown, env, md) => withMessagesAsSections(md.render(markdown, env)),
      },
    },
  },
  // The index of the search is one large file, which a browser loads only for a search.
  vite: { build: { chunkSizeWarningLimit: 2000 } },
});
