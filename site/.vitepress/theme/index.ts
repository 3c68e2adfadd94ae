import { inBrowser, onContentUpdated, type Theme } from "vitepress";
import DefaultTheme from "vitepress/theme";
import { drawDiagrams } from "./diagrams.ts";
import { markFoundRow } from "./found-row.ts";
import "./style.css";

export default {
  extends: DefaultTheme,
  enhanceApp({ router }) {
    if (!inBrowser) return;
    // A search may lead to another row of the same page, by a click or by the Enter key.
    addEventListener("hashchange", markFoundRow);
    router.onAfterRouteChange = markFoundRow;
    // The search box takes only 64 characters, and the cause of an error is often at its end.
    addEventListener("focusin", () => document.getElementById("localsearch-input")?.removeAttribute("maxlength"));
  },
  setup() {
    onContentUpdated(drawDiagrams);
    onContentUpdated(markFoundRow);
  },
} satisfies Theme;
