/** The quotas of prefixes, as the metrics of a member give them. */
import { toOf } from "../../../api/key-intervals.ts";
import { keyOfText } from "../../../api/key-text.ts";
import type { WireRange } from "../../../client/key-range.ts";
import { type Metrics, metricsOf } from "../connection/metrics.ts";
import type { Session } from "../connection/session.ts";

export interface PrefixLimit {
  readonly prefix: string;
  readonly unit: "keys" | "bytes";
  readonly limit: number;
  /** Undefined while a member that has just started counts the keys. */
  readonly used: number | undefined;
}

export function prefixLimitsIn(metrics: Metrics): PrefixLimit[] {
  const uses = new Map(metrics.series("quorate_prefix_use").map(({ labels, value }) => [nameOf(labels), value]));
  return metrics.series("quorate_prefix_limit").map(({ labels, value }) => ({
    prefix: keyOfText(labels["prefix"] ?? ""),
    unit: labels["unit"] === "keys" ? "keys" : "bytes",
    limit: value,
    used: uses.get(nameOf(labels)),
  }));
}

const nameOf = ({ unit, prefix }: Readonly<Record<string, string>>): string => `${unit} ${prefix}`;

/** Returns the limits that concern keys of the ranges, or undefined if no endpoint has sent its metrics. */
export async function readPrefixLimits(
  session: Session,
  ranges: readonly WireRange[],
): Promise<PrefixLimit[] | undefined> {
  const addresses = await session.addresses;
  const metrics = await Promise.any(addresses.map((address) => metricsOf(session, address))).catch(() => undefined);
  const overlaps = ({ prefix }: PrefixLimit): boolean =>
    ranges.some(({ key, rangeEnd }) => key.startsWith(prefix) || (key < prefix && prefix < toOf(key, rangeEnd)));
  return metrics && prefixLimitsIn(metrics).filter(overlaps);
}
