import { realpathSync } from "node:fs";
import { basename, delimiter, join, resolve } from "node:path";
import { parseAddress } from "../../platform/network/address.ts";
import { badArguments } from "../cli/failure.ts";
import type { Flags } from "../cli/flags.ts";
import type { SurveyOptions } from "./survey.ts";

export interface DoctorOptions extends SurveyOptions {
  /** A directory or a file. */
  readonly backups: string | undefined;
  readonly backupAgeMs: number;
  readonly certificateWarningMs: number;
  /** The file of the user's own certificate. */
  readonly cert: string | undefined;
  /** How a shell calls this program. */
  readonly program: string;
  /** The flags with which an offered command is admitted. They have no password. */
  readonly accessFlags: readonly string[];
}

/** `flags` are the global ones and `doctorFlags`. Throws CommandFailure. */
export function doctorOptions(flags: Flags, program: string): DoctorOptions {
  const path = (name: string): string | undefined => {
    if (flags.text(name) !== "") return resolve(flags.text(name));
    if (flags.isGiven(name)) throw badArguments(`empty string is passed to --${name} option`);
    return undefined;
  };
  const duration = (name: string): number => {
    if (flags.milliseconds(name) <= 0) throw badArguments(`--${name} must be longer than 0, not ${flags.text(name)}`);
    return Math.ceil(flags.milliseconds(name));
  };
  const metricsUrls = flags.list("metrics-urls");
  const wrong = metricsUrls.find((url) => parseAddress(url.includes("://") ? url : `http://${url}`) === undefined);
  if (wrong !== undefined) throw badArguments(`--metrics-urls: ${wrong} is not an address`);
  const user = flags.text("password") === "" ? flags.text("user").split(":", 1)[0] : flags.text("user");
  return {
    ...(flags.isGiven("command-timeout") && { timeoutMs: Math.min(duration("command-timeout"), LONGEST_TIMEOUT_MS) }),
    metricsUrls,
    backups: path("backups"),
    backupAgeMs: duration("backup-age"),
    certificateWarningMs: duration("certificate-warning"),
    cert: path("cert"),
    program: callOf(program),
    accessFlags: [
      ...["cacert", "cert", "key"].flatMap((name) => (path(name) === undefined ? [] : [`--${name}=${path(name)}`])),
      ...(flags.bool("insecure-skip-tls-verify") ? ["--insecure-skip-tls-verify"] : []),
      ...(user === "" ? [] : [`--user=${user}`]),
    ],
  };
}

const LONGEST_TIMEOUT_MS = 3_600_000;

/** Returns the path of this program, unless its name finds it. */
function callOf(program: string): string {
  const own = process.argv[1] ?? "";
  if (basename(own) !== program) return program;
  const onPath = (process.env["PATH"] ?? "").split(delimiter).map((directory) => realPath(join(directory, program)));
  return onPath.find((path) => path !== undefined) === realPath(own) ? program : own;
}

function realPath(path: string): string | undefined {
  try {
    return realpathSync(path);
  } catch {
    return undefined;
  }
}
