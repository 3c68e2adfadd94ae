import { useState } from "preact/hooks";

const SHOWN_MS = 3_000;

/** The result is in the button, because an open dialog hides announcements. */
export function CopyButton({ text, label = "Copy" }: { readonly text: string; readonly label?: string }) {
  const [result, setResult] = useState<string>();
  const copy = async (): Promise<void> => {
    setResult(
      await navigator.clipboard.writeText(text).then(
        () => "Copied",
        () => "The browser forbids copying",
      ),
    );
    setTimeout(() => setResult(undefined), SHOWN_MS);
  };
  return (
    <button type="button" aria-live="polite" onClick={copy}>
      {result ?? label}
    </button>
  );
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
