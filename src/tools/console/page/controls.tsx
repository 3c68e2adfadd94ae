/** Buttons and the fields of forms. */
import type { ButtonHTMLAttributes, ComponentChildren, InputHTMLAttributes } from "preact";

/** Unlike a plain button, it does not submit its form. */
export function Button({ label, ...attributes }: ButtonHTMLAttributes & { readonly label: string }) {
  return (
    <button type="button" {...attributes}>
      {label}
    </button>
  );
}

/** The browser must not correct or complete keys, names and addresses. */
export const VERBATIM = { autocomplete: "off", autocapitalize: "off", spellcheck: false } as const;

type TextProps = InputHTMLAttributes & {
  /** Without it, the field needs `aria-label`. */
  readonly caption?: ComponentChildren;
  readonly layout?: string;
  readonly onText: (text: string) => void;
};

export function TextField({ caption, layout = "field", onText, ...attributes }: TextProps) {
  const input = <input {...VERBATIM} {...attributes} onInput={({ currentTarget }) => onText(currentTarget.value)} />;
  if (caption === undefined) return input;
  return (
    // biome-ignore lint/a11y/noLabelWithoutControl: the control is in a variable.
    <label class={layout}>
      {caption}
      {input}
    </label>
  );
}

interface SelectProps<Value> {
  readonly label: string;
  /** The label is beside the field, not above it. */
  readonly inline?: boolean;
  readonly options: readonly (readonly [value: Value, text: string])[];
  readonly value: Value;
  readonly onChoice: (value: Value) => void;
}

export function Select<Value extends string>({ label, inline, options, value, onChoice }: SelectProps<Value>) {
  return (
    <label class={inline ? "row muted" : "field"}>
      {label}
      <select value={value} onChange={({ currentTarget }) => onChoice(currentTarget.value as Value)}>
        {options.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
}
