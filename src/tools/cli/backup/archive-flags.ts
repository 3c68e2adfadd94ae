import { type Flag, flag } from "../flags.ts";

export const identityFlag = flag(
  "archive-identity-file",
  "the private keys of an encrypted archive, as age-keygen writes them",
  "text",
);

export const timelineFlag: Flag = {
  ...flag("timeline", "the id of one timeline in the archive", "text"),
  alias: "history",
};

/** They choose what to read of an archive. */
export const pointInTimeFlags: readonly Flag[] = [
  flag("to-revision", "the state at this revision", "text"),
  flag("to-time", 'the state at this time: 2026-01-31T12:00:00Z, or "10m ago"', "text"),
  timelineFlag,
  identityFlag,
];
