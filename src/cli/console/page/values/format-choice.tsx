import type { Format } from "../../values/formats.ts";
import { FORMAT_NAMES } from "./shown.ts";

interface Props<Choice extends Format> {
  readonly format: Choice;
  /** Default: all. */
  readonly choices?: readonly Choice[];
  readonly onChoice: (format: Choice) => void;
}

export function FormatChoice<Choice extends Format>({ format, choices, onChoice }: Props<Choice>) {
  return (
    <label class="row muted">
      Format
      <select class="value-choice" value={format} onChange={(event) => onChoice(event.currentTarget.value as Choice)}>
        {(choices ?? (Object.keys(FORMAT_NAMES) as Format[])).map((choice) => (
          <option key={choice} value={choice}>
            {FORMAT_NAMES[choice]}
          </option>
        ))}
      </select>
    </label>
  );
}
