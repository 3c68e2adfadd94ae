import { dataCommand } from "../data/data-command.ts";
import { readStored } from "../data/stored-data.ts";
import { wholeNumber } from "../flags.ts";
import { hashOfKeys } from "./row-summary.ts";

export const hashKv = dataCommand(async ({ path, walDir }, deps, { flags }) => {
  const revision = wholeNumber("rev", flags.text("rev"));
  const { hash, hashRevision, compactRevision } = await readStored(path, walDir, deps, ({ rows }) =>
    hashOfKeys(rows, revision, deps),
  );
  return [
    { json: "hash", label: "Hash", value: hash },
    { json: "hashRevision", label: "Hash revision", value: hashRevision },
    { json: "compactRevision", label: "Compact revision", value: compactRevision },
  ];
});
