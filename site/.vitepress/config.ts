import { join } from "node:path";
import { type DefaultTheme, defineConfig } from "vitepress";
import { navigationOf } from "../../scripts/manual/contents.ts";
import { anchorOf } from "../../scripts/manual/links.ts";
import { likeGitHub } from "./markdown.ts";
import { anchorMessages, weightOf, withMessagesAsSections } from "./messages.ts";
import { termsOf } from "./terms.ts";

const groups = navigationOf(join(import.meta.dirname, "../.."));
const parts = [...new Set(groups.map(({ part }) => part))].map((part) => {
  const own = groups.filter((group) => group.part === part);
  const items = own.flatMap(({ subject, pages }): DefaultTheme.SidebarItem[] => {
    const links = pages.map(({ title, path }) => ({ text: title, link: `/${path}` }));
    return subject === "" ? links : [{ text: subject, items: links }];
  });
  return { text: part, items, paths: own.flatMap(({ pages }) => pages.map(({ path }) => `/${path}`)) };
});
const sidebar = parts.map(({ text, items }) => ({ text, items, collapsed: false }));
/** The sidebar is longer than a screen, so the top bar has the parts of the manual too. */
const nav = parts
  .filter(({ paths }) => paths[0]?.startsWith("/docs/"))
  .map(({ text, paths }) => ({
    text,
    link: paths[0] as string,
    activeMatch: `^(${paths.map((path) => path.replace(/\.md$/, "")).join("|")})$`,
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
    nav,
    sidebar,
    outline: [2, 3],
    search: {
      provider: "local",
      options: {
        disableDetailedView: true,
        miniSearch: { searchOptions: { boostDocument: weightOf, processTerm: termsOf } },
        _render: (markdown, env, md) => withMessagesAsSections(md.render(markdown, env)),
      },
    },
  },
  // The index of the search is one large file, which a browser loads only for a search.
  vite: { build: { chunkSizeWarningLimit: 2000 } },
});
