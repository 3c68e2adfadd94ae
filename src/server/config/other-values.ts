import { ConfigError, parseBool, parseDurationMs, parseInteger, parseUrls } from "./flag-values.ts";
import { type OtherFlag, otherFlags } from "./other-flags.ts";
import type { Settings } from "./settings.ts";

/** Not refused, because a member must start with the flags of the etcd 3.5 that it replaces. */
const NOT_YET =
  "--v2-deprecation=not-yet is ignored, because there is no API v2: remove it, because etcd 3.6 and newer refuse this value";

/**
 * Checks the flags of etcd that Quorate does not support. Warns about a flag that is ignored. Refuses one that must not
 * be, unless its value is empty, off or etcd's default.
 */
export function checkOtherFlags(settings: Settings, warnings: string[]): void {
  for (const flag of otherFlags) {
    const setting = settings.get(flag.name);
    if (setting === undefined) continue;
    const value = parsed(flag, setting.value);
    if (flag.name === "v2-deprecation" && value === "not-yet") warnings.push(NOT_YET);
    else if (flag.treatment === "ignored") warnings.push(`--${setting.name} has no effect in Quorate and is ignored`);
    else if (value !== "" && value !== false && value !== parsed(flag, flag.fallback)) {
      throw new ConfigError(
        `--${setting.name} is not supported yet by this version of Quorate: start without it (${flag.reason})`,
      );
    }
  }
}

/** The value of the flag, as something that can be compared. Throws FlagValueError, as for flags that are supported. */
function parsed(flag: OtherFlag, text: string): string | number | boolean {
  switch (flag.kind) {
    case "bool":
      return parseBool(flag, text);
    case "int":
      return parseInteger(flag, text, 0, Number.MAX_SAFE_INTEGER);
    case "durationMs":
      return parseDurationMs(flag, text);
    case "urls":
      return text === "" ? "" : parseUrls(flag.name, text).join();
    case "text":
    case "anything":
      return text === "off" ? "" : text;
  }
}
