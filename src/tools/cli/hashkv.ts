import { dataCommand } from "./data-command.ts";
import { examplesOf } from "./etcdctl/catalog.ts";
import { hashOfKeys } from "./row-summary.ts";
import { readStored } from "./stored-data.ts";

const USAGE = `Usage: quorate hashkv [flags] PATH

  Prints the hash of all keys and their history, the revision of the hash, and
  the compact revision, like \`etcdutl hashkv\`. A running member returns the same
  for this revision. PATH is the data directory of a stopped member or etcd, or a
  snapshot file. Changes nothing.

${examplesOf(["hashkv"])}

  --rev N           hash the history up to this revision (default: the latest)
  --wal-dir DIR     the log of the member, if it is not in PATH
  --timeout TIME    wait this long if a member still uses the data; 0: no limit
  --write-out, -w   simple (default), json, table or fields
  --help            print this and exit
`;

export const hashKv = dataCommand({
  usage: USAGE,
  ownFlag: "rev",
  run: async ({ path, walDir, revision }, deps) => {
    const { hash, hashRevision, compactRevision } = await readStored(path, walDir, deps, ({ rows }) =>
      hashOfKeys(rows, revision, deps),
    );
    return [
      { json: "hash", label: "Hash", value: hash },
      { json: "hashRevision", label: "Hash revision", value: hashRevision },
      { json: "compactRevision", label: "Compact revision", value: compactRevision },
    ];
  },
});
