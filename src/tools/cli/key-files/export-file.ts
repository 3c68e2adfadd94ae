/** The keys of an export, and its form in JSON, for `quorate dump` and for the console. */
import type { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { keyBytes } from "../../../client/key-range.ts";
import { keysText } from "../terminal/count-text.ts";
import { markedAsBytes } from "./base64-words.ts";

export type PairPages = AsyncIterable<readonly KeyValue[]>;

/** Chooses and counts the keys of an export. A key with a lease, such as a lock, belongs to a running program. */
export class ExportedKeys {
  readonly #withLeased: boolean;
  exported = 0;
  skipped = 0;
  #leased = 0;

  constructor(withLeased: boolean) {
    this.#withLeased = withLeased;
  }

  async *of(pages: PairPages): PairPages {
    for await (const page of pages) {
      const pairs = page.filter(({ lease }) => this.#withLeased || lease === 0n);
      this.exported += pairs.length;
      this.skipped += page.length - pairs.length;
      this.#leased += pairs.filter(({ lease }) => lease !== 0n).length;
      yield pairs;
    }
  }

  /** For a file in YAML, from which an import cannot tell these keys. */
  get leaseWarning(): string | undefined {
    if (this.#leased === 0) return undefined;
    return `The file does not record the lease of ${keysText(this.#leased)}. After an import, such keys never expire.`;
  }
}

/** Has the form of `etcdctl get -w json`, with a line for each key, and with the prefix in base64. */
export async function* jsonExport(
  pages: PairPages,
  revision: number,
  prefix: string,
  isPartial = false,
): AsyncGenerator<string> {
  let count = 0;
  yield `{"header":{"revision":${revision}},"prefix":"${btoa(prefix)}","kvs":[`;
  for await (const pairs of pages) {
    const lines = pairs.map(({ key, value, createRevision, modRevision, version, lease }) => {
      const content = markedAsBytes(Buffer.from(value).toString("base64"));
      const data = `"key":"${keyBytes(key).toString("base64")}","value":"${content}"`;
      const numbers = `"create_revision":${createRevision},"mod_revision":${modRevision},"version":${version}`;
      return `${count++ === 0 ? "" : ","}\n{${data},${numbers}${lease === 0n ? "" : `,"lease":${lease}`}}`;
    });
    yield lines.join("");
  }
  yield `\n],${isPartial ? '"more":true,' : ""}"count":${count}}\n`;
}
