/** Turns values into text for people. Texts of a report reach the page only through `element` and `visible`. */
import type { Operation } from "../model.ts";

/** Replaces control characters, and those that change the direction of text, by their escapes. */
export function visible(text: string): string {
  return text.replace(/[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu, (character) => {
    const hex = (character.codePointAt(0) ?? 0).toString(16);
    return hex.length <= 2 ? `\\x${hex.padStart(2, "0")}` : `\\u{${hex}}`;
  });
}

/** For a text whose line breaks are its layout. */
export function lines(text: string): Text {
  return new Text(text.split("\n").map(visible).join("\n"));
}

export function element<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  className: string,
  ...children: readonly (Node | string)[]
): HTMLElementTagNameMap[Tag] {
  const created = document.createElement(tag);
  created.className = className;
  created.append(...children.map((child) => (typeof child === "string" ? visible(child) : child)));
  return created;
}

export function button(text: string, onClick: () => void): HTMLButtonElement {
  const created = element("button", "", text);
  created.addEventListener("click", onClick);
  return created;
}

export function byId<Type extends HTMLElement>(id: string): Type {
  const found = document.getElementById(id);
  if (found === null) throw new Error(`frame.html has no element ${id}`);
  return found as Type;
}

export function shortened(text: string, length: number): string {
  return text.length > length ? `${text.slice(0, length)}…` : text;
}

export function count(value: number): string {
  return Math.round(value).toLocaleString("en-US");
}

/** A moment, with as many digits as are needed to tell steps of `stepMs` apart. */
export function moment(ms: number, stepMs = 1): string {
  return `${(ms / 1_000).toFixed(Math.min(6, Math.max(0, 3 - Math.floor(Math.log10(stepMs)))))} s`;
}

export function duration(ms: number): string {
  return ms >= 1_000 ? `${Number((ms / 1_000).toPrecision(3))} s` : `${Number(ms.toPrecision(3))} ms`;
}

export function describeOperation({ member, text, outcome, from, until }: Operation): string {
  const facts = [
    ...(member === undefined ? [] : [`at ${member}`]),
    ...(until > from ? [duration(until - from)] : []),
    ...(outcome === "ok" ? [] : [outcome]),
  ];
  return facts.length === 0 ? text : `${text} (${facts.join(", ")})`;
}
