import { dataCommand } from "./data-command.ts";
import { examplesOf } from "./etcdctl/catalog.ts";
import { statusOfRows } from "./row-summary.ts";
import { sizeText } from "./size-text.ts";
import { readStored } from "./stored-data.ts";

const USAGE = `Usage: quorate status [flags] PATH

  Prints the hash of all rows, the last revision, the number of keys, the size
  and the version of the storage format, like \`etcdutl snapshot status\`. PATH is
  a snapshot file, or the data directory of a stopped member or etcd. Changes
  nothing.

${examplesOf(["status", "snapshot status"])}

  --wal-dir DIR     the log of the member, if it is not in PATH
  --timeout TIME    wait this long if a member still uses the data; 0: no limit
  --write-out, -w   simple (default), json, table or fields
  --help            print this and exit
`;

export const status = dataCommand({
  usage: USAGE,
  run: async ({ path, walDir }, deps) =>
    readStored(path, walDir, deps, async ({ rows, buckets, bytes }) => {
      const { hash, revision, keys, version } = await statusOfRows(rows, buckets, deps);
      return [
        { json: "hash", label: "Hash", value: hash, text: hash.toString(16) },
        { json: "revision", label: "Revision", value: revision },
        { json: "totalKey", label: "Keys", heading: "total keys", value: keys },
        { json: "totalSize", label: "Size", heading: "total size", value: bytes, text: sizeText(bytes) },
        { json: "version", label: "Version", value: version },
      ];
    }),
});
