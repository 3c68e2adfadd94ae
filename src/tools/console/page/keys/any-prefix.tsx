import { prefixFault } from "../../../../api/prefix-rule.ts";

interface Props {
  readonly prefix: string;
  readonly isAllowed: boolean;
  readonly disabled: boolean;
  readonly onChange: (isAllowed: boolean) => void;
}

/** The console's form of --any-prefix. It appears only for a prefix that needs it. */
export function AnyPrefix({ prefix, isAllowed, disabled, onChange }: Props) {
  if (prefixFault(prefix) === undefined) return null;
  return (
    <label>
      <input type="checkbox" checked={isAllowed} disabled={disabled} onChange={() => onChange(!isAllowed)} /> Allow{" "}
      {prefix === "" ? "an empty prefix" : "a prefix that ends with a letter or digit"}
    </label>
  );
}

export function refusePrefix(prefix: string): void {
  const fault = prefixFault(prefix);
  if (fault !== undefined) throw new Error(`${fault} If you mean this prefix, allow it below its field.`);
}
