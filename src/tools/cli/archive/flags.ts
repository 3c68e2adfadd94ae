import type { Flag } from "../etcdctl/flags.ts";

export const IDENTITY_FLAG: Flag = {
  name: "archive-identity-file",
  kind: "text",
  help: "the private keys of an encrypted archive, as age-keygen writes them",
};

export const HISTORY_FLAG: Flag = { name: "history", kind: "text", help: "the id of one history in the archive" };

/** They choose what to read of an archive. */
export const MOMENT_FLAGS: readonly Flag[] = [
  { name: "to-revision", kind: "text", help: "the state at this revision" },
  { name: "to-time", kind: "text", help: 'the state at this time: 2026-01-31T12:00:00Z, or "10m ago"' },
  HISTORY_FLAG,
  IDENTITY_FLAG,
];
