import type { Format } from "../../values/formats.ts";
import { Select } from "../controls.tsx";
import { FORMAT_NAMES } from "./shown.ts";

interface Props<Choice extends Format> {
  readonly format: Choice;
  /** Default: all. */
  readonly choices?: readonly Choice[];
  readonly onChoice: (format: Choice) => void;
}

export function FormatChoice<Choice extends Format>({ format, choices, onChoice }: Props<Choice>) {
  const options = (choices ?? (Object.keys(FORMAT_NAMES) as Choice[])).map(
    (each) => [each, FORMAT_NAMES[each]] as const,
  );
  return <Select label="Format" inline options={options} value={format} onChoice={onChoice} />;
}
