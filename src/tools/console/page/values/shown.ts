import { useMemo } from "preact/hooks";
import { piecesOf } from "../../../cli/terminal/text.ts";
import type { Format } from "../../values/formats.ts";
import { useCall } from "../hooks.ts";
import { type EditedFormat, formOf, hexDump, type Layout } from "./forms.ts";

export const FORMAT_NAMES: Readonly<Record<Format, string>> = {
  text: "Text",
  json: "JSON",
  yaml: "YAML",
  messagePack: "MessagePack",
  kubernetes: "Kubernetes",
  hex: "Hex",
};

export interface Shown {
  readonly text: string;
  /** The format of the text, which is hex if the value is not in the wanted one. */
  readonly format: Format;
  readonly layout?: Layout;
  /** Why the value is not shown as wanted. */
  readonly remark?: string;
}

export const isDecoded = (format: Format): format is Exclude<Format, EditedFormat> =>
  format === "messagePack" || format === "kubernetes";

/** Returns the text for reading a value, or undefined while the command decodes it. */
export function useShown(value: string, format: Format): Shown | undefined {
  const { value: decoded, error } = useCall(
    "values.decode",
    isDecoded(format) && value ? { value, format } : undefined,
  );
  return useMemo(() => {
    if (value === "") return { text: "", format };
    if (format === "hex") return { text: hexDump(value), format };
    if (isDecoded(format)) {
      if (decoded !== undefined && "text" in decoded) return { text: decoded.text, format };
      const problem = decoded?.problem ?? error?.message;
      if (problem === undefined) return undefined;
      const remark = `This value cannot be shown as ${FORMAT_NAMES[format]}: ${problem}. These are its bytes.`;
      return { text: hexDump(value), format: "hex", remark };
    }
    const form = formOf(value, format);
    if (form !== undefined) return { ...form, format };
    const pieces = piecesOf(value, true).map((piece) => piece.text);
    const remark = "This value is not UTF-8. Bytes that are not text are shown as \\xff.";
    return { text: pieces.join(""), format, remark };
  }, [value, format, decoded, error]);
}
