/** Draws the Mermaid diagrams of a page. Mermaid is part of the site, and only a page with a diagram loads it. */
import mermaidUrl from "@mermaid-js/tiny/dist/mermaid.tiny.js?url";
import { getScrollOffset } from "vitepress";

interface Mermaid {
  initialize(settings: object): void;
  render(id: string, source: string): Promise<{ svg: string }>;
}

/** Its script defines this global. */
declare const mermaid: Mermaid;

/** A diagram shrinks with the page until it reaches both of these limits. Then it scrolls, so that its text stays readable. */
const SMALLEST_SCALE = 0.65;
const SMALLEST_WIDTH = 640;

let loaded: Promise<void> | undefined;
let count = 0;

async function loadMermaid(): Promise<void> {
  await new Promise((onload, onerror) => {
    document.head.append(Object.assign(document.createElement("script"), { src: mermaidUrl, onload, onerror }));
  });
  mermaid.initialize({ startOnLoad: false, theme: "neutral", fontFamily: "system-ui, sans-serif" });
}

/** VitePress scrolls to the anchor of the address while the diagrams above it are still empty. */
function returnToAnchor(): void {
  const target = document.getElementById(decodeURIComponent(location.hash.slice(1)));
  if (target === null) return;
  const padding = Number.parseInt(getComputedStyle(target).paddingTop, 10);
  scrollBy(0, target.getBoundingClientRect().top + padding - getScrollOffset());
}

export async function drawDiagrams(): Promise<void> {
  const places = document.querySelectorAll<HTMLElement>(".diagram:empty");
  if (places.length === 0) return;
  loaded ??= loadMermaid();
  await loaded;
  for (const place of places) {
    const { svg } = await mermaid.render(`diagram-${count++}`, decodeURIComponent(place.dataset.source ?? ""));
    place.innerHTML = svg;
    const picture = place.firstElementChild as SVGSVGElement;
    picture.style.minWidth = `${Math.min(picture.viewBox.baseVal.width * SMALLEST_SCALE, SMALLEST_WIDTH)}px`;
  }
  requestAnimationFrame(returnToAnchor);
}
