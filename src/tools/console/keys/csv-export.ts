/** The export for spreadsheets. */

import { keyBytes } from "../../../client/key-range.ts";
import type { PairPages } from "../../cli/key-files/export-file.ts";
import { csvCell, textOf } from "../../cli/terminal/text.ts";

export async function* csvExport(pages: PairPages): AsyncGenerator<string> {
  // Without the mark, Excel reads another encoding.
  yield "\ufeffkey,value,create_revision,mod_revision,version,lease\r\n";
  for await (const pairs of pages) {
    const lines = pairs.map(({ key, value, createRevision, modRevision, version, lease }) => {
      const id = lease === 0n ? "" : `0x${BigInt.asUintN(64, lease).toString(16)}`;
      const cells = [cellOf(key), cellOf(Buffer.from(value).toString("latin1"))];
      return `${[...cells, createRevision, modRevision, version, id].join()}\r\n`;
    });
    yield lines.join("");
  }
}

/** Spreadsheets drop or obey control characters. */
function cellOf(bytes: string): string {
  const text = textOf(bytes);
  const isPlain = text !== undefined && !/[^\P{Cc}\t\r\n]|\p{Bidi_Control}|^base64:/u.test(text);
  return csvCell(isPlain ? text : `base64:${keyBytes(bytes).toString("base64")}`);
}
