import { useState } from "preact/hooks";
import { Button } from "./controls.tsx";

const SHOWN_MS = 3_000;

/** The result is in the button, because an open dialog hides announcements. */
export function CopyButton({ text }: { readonly text: string }) {
  const [result, setResult] = useState<string>();
  const copy = async (): Promise<void> => {
    const failure = await navigator.clipboard.writeText(text).catch(() => "The browser forbids copying");
    setResult(failure ?? "Copied");
    setTimeout(() => setResult(undefined), SHOWN_MS);
  };
  return <Button label={result ?? "Copy"} aria-live="polite" onClick={copy} />;
}

/** A command for a terminal. Words of users in it must come from `shellWord`. */
export function Command({ text }: { readonly text: string }) {
  return (
    <div class="command">
      <code>{text}</code>
      <CopyButton text={text} />
    </div>
  );
}
