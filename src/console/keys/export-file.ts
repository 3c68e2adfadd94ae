/** The files of an export. */
import type { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { keyBytes } from "../../client/key-range.ts";
import { csvCell, textOf } from "../text.ts";

type Pages = AsyncIterable<readonly KeyValue[]>;

/** Has the form of `etcdctl get -w json`, with a line for each key. */
export async function* jsonExport(pages: Pages, revision: number): AsyncGenerator<string> {
  let count = 0;
  yield `{"header":{"revision":${revision}},"kvs":[`;
  for await (const pairs of pages) {
    const lines = pairs.map(({ key, value, createRevision, modRevision, version, lease }) => {
      const data = `"key":"${keyBytes(key).toString("base64")}","value":"${Buffer.from(value).toString("base64")}"`;
      const numbers = `"create_revision":${createRevision},"mod_revision":${modRevision},"version":${version}`;
      return `${count++ === 0 ? "" : ","}\n{${data},${numbers}${lease === 0n ? "" : `,"lease":${lease}`}}`;
    });
    yield lines.join("");
  }
  yield `\n],"count":${count}}\n`;
}

export async function* csvExport(pages: Pages): AsyncGenerator<string> {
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
