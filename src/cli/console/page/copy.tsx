import { announce } from "./announce.tsx";

export function CopyButton({ text, label = "Copy" }: { readonly text: string; readonly label?: string }) {
  const copy = (): Promise<void> =>
    navigator.clipboard.writeText(text).then(
      () => announce("Copied."),
      () => announce("The browser does not allow copying. Select the text, and copy it yourself."),
    );
  return (
    <button type="button" onClick={copy}>
      {label}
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
