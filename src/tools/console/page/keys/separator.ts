import { useState } from "preact/hooks";
import { usePlace } from "../router.ts";

/** The separator of the current cluster, as text. The browser remembers it. */
export function useSeparator(): readonly [string, (separator: string) => void] {
  const name = `separator of ${usePlace().cluster}`;
  const [separator, setSeparator] = useState(() => localStorage.getItem(name) ?? "/");
  const change = (next: string): void => {
    localStorage.setItem(name, next);
    setSeparator(next);
  };
  return [separator, change];
}
