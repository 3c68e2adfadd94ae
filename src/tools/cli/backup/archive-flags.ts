import { type Flag, flag, valueFlag } from "../flags.ts";

export const identityFlag = flag(
  "archive-identity-file",
  "the private keys of an encrypted archive, as age-keygen writes them",
  "text",
);

export const timelineFlag: Flag = valueFlag("timeline", "the id of one timeline in the archive");

/** They choose what to read of an archive. */
export const pointInTimeFlags: readonly Flag[] = [
  valueFlag("to-revision", "the state at this revision"),
  valueFlag("to-time", 'the state at this time: 2026-01-31T12:00:00Z, or "10m ago"'),
  timelineFlag,
  identityFlag,
];
