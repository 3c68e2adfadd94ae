/** Reads the flags of the continuous backup. */
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type { FlagReader } from "./flag-reader.ts";
import { ConfigError, FlagValueError } from "./flag-values.ts";
import { readSecret } from "./secret-file.ts";

export type ArchivePlace =
  | { readonly url: string; readonly kind: "file"; readonly path: string }
  /** The prefix is empty, or ends with a slash. */
  | { readonly url: string; readonly kind: "s3"; readonly bucket: string; readonly prefix: string };

export interface ArchiveConfig {
  readonly place: ArchivePlace;
  readonly intervalMs: number;
  readonly retentionMs: number;
  /** Public keys of age. */
  readonly recipients: readonly string[];
  /** Whether empty initial members restore the archive, and the file with the private keys for that. */
  readonly restores: boolean;
  readonly identityFile: string | undefined;
  /** The member restores the archive, but never writes to it. `recipients` is then empty. */
  readonly isReadOnly: boolean;
}

const MIN_INTERVAL_MS = 100;
const MAX_INTERVAL_MS = 24 * 3_600_000;
/** A post-quantum key has 2 KB with its comments, and the file keeps all former keys. */
const MAX_IDENTITY_BYTES = 1 << 20;
const URL_FORMS = "neither file:///DIRECTORY nor s3://BUCKET/PREFIX";

/** Returns undefined without --archive. */
export function archiveConfig(flags: FlagReader): ArchiveConfig | undefined {
  const isReadOnly = flags.bool("archive-read-only");
  const keys = flags.list("archive-recipient");
  const recipients = isReadOnly ? [] : keys;
  const restores = flags.bool("archive-restore");
  const identityFile = flags.text("archive-identity-file") || undefined;
  const [intervalMs, retentionMs] = [flags.ms("archive-interval"), flags.ms("archive-retention")];
  if (keys.some((key) => !/^age1[0-9a-z]+$/.test(key))) {
    // The value may be a private key.
    throw new ConfigError(
      "--archive-recipient takes public keys, which begin with age1: `age-keygen -y FILE` prints one",
    );
  }
  if (isReadOnly && !restores) {
    throw new ConfigError("--archive-read-only needs --archive-restore: without it, the archive would not be used");
  }
  if (flags.text("archive") === "") {
    if (recipients.length === 0 && !restores && identityFile === undefined) return undefined;
    throw new ConfigError("--archive-recipient, --archive-restore and --archive-identity-file need --archive");
  }
  if (restores && flags.text("join") === "") {
    throw new ConfigError("--archive-restore needs --join: without it, use `quorate restore URL`");
  }
  if (restores && recipients.length > 0 && identityFile === undefined) {
    throw new ConfigError("--archive-restore needs the private key of --archive-recipient in --archive-identity-file");
  }
  if (intervalMs < MIN_INTERVAL_MS || intervalMs > MAX_INTERVAL_MS) {
    throw new FlagValueError("archive-interval", flags.text("archive-interval"), "not between 100ms and 24h");
  }
  if (retentionMs < 2 * intervalMs) {
    throw new FlagValueError(
      "archive-retention",
      flags.text("archive-retention"),
      "less than twice --archive-interval",
    );
  }
  const place = parseArchiveUrl(flags.text("archive"));
  return { place, intervalMs, retentionMs, recipients, restores, identityFile, isReadOnly };
}

/** Whether the user means an archive, and not a file. */
export const isArchiveUrl = (text: string): boolean => /^[a-z][a-z0-9]+:\/\//i.test(text);

export function isSameArchive(one: ArchivePlace, other: ArchivePlace): boolean {
  const nameOf = (place: ArchivePlace) =>
    place.kind === "file" ? resolve(place.path) : `s3://${place.bucket}/${place.prefix}`;
  return nameOf(one) === nameOf(other);
}

/** Throws ConfigError. */
export function parseArchiveUrl(url: string): ArchivePlace {
  if (/^(?!file:).*:\/\/[^/]*[:@].*|\?/i.test(url)) {
    // The URL may have a password.
    throw new ConfigError("the URL of an archive has no credentials, port or options: set the AWS_* variables instead");
  }
  const [, bucket, prefix = ""] = /^s3:\/\/([\w.-]+)(?:\/+(.*?)\/*)?$/i.exec(url) ?? [];
  if (bucket !== undefined && !/(^|\/)\.\.?(\/|$)|\/\//.test(prefix)) {
    return { url, kind: "s3", bucket, prefix: prefix && `${prefix}/` };
  }
  try {
    if (/^file:\/\/\/[^#]+$/i.test(url)) return { url, kind: "file", path: fileURLToPath(url) };
  } catch (error) {
    throw new ConfigError(`the archive ${url} has no valid path: ${error instanceof Error ? error.message : error}`);
  }
  throw new ConfigError(`the archive ${url} is ${URL_FORMS}`);
}

/** Returns the private keys in a file of `age-keygen`. Throws a ConfigError, which never quotes the file. */
export function readIdentities(flag: string, path: string | undefined): string[] {
  if (path === undefined) return [];
  const lines = readSecret(flag, path, MAX_IDENTITY_BYTES)
    .split(/[\r\n]+/)
    .map((line) => line.trim());
  const keys = lines.filter((line) => line !== "" && !line.startsWith("#"));
  if (keys.length > 0 && keys.every((key) => /^AGE-SECRET-KEY-[0-9A-Z-]+$/.test(key))) return keys;
  throw new ConfigError(
    `--${flag} ${path}: the file must have lines that begin with AGE-SECRET-KEY-, as age-keygen writes`,
  );
}
