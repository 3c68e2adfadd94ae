import type { PrefixLimit } from "../key-space/prefix-limits.ts";
import { numberText } from "./count-text.ts";
import { sizeText } from "./size-text.ts";

export const UNKNOWN_LIMITS = "The quotas of prefixes are unknown, because no endpoint has sent its /metrics.";

/** Such as "82 MB of 100 MB" or "17 of 5,000 keys". */
export function limitText({ unit, limit, used }: PrefixLimit): string {
  const most = unit === "keys" ? `${numberText(limit)} ${limit === 1 ? "key" : "keys"}` : sizeText(limit);
  if (used === undefined) return `an unknown part of ${most}`;
  return `${unit === "keys" ? numberText(used) : sizeText(used)} of ${most}`;
}
