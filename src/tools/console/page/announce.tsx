import { SharedValue, useShared } from "./shared-value.ts";

const SHOWN_MS = 5_000;

const latest = new SharedValue({ id: 0, text: "", isShown: false });

/** Tells the result of an action to screen readers, and unless it is `quiet` shows it for some seconds. */
export function announce(text: string, { quiet = false } = {}): void {
  const id = latest.value.id + 1;
  latest.set({ id, text, isShown: !quiet });
  setTimeout(() => {
    if (latest.value.id === id) latest.set({ id, text, isShown: false });
  }, SHOWN_MS);
}

export function Announcements() {
  const { id, text, isShown } = useShared(latest);
  return (
    <div role="status">
      <p key={id} class={isShown ? "toast" : "sr-only"}>
        {text}
      </p>
    </div>
  );
}
