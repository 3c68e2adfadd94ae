import { existsSync, readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";

/** The routing tables of Linux, and their columns. IPv4 is preferred, as in etcd. */
const TABLES = [
  { family: "IPv4", file: "/proc/net/route", link: 0, mask: 7, metric: 6, radix: 10 },
  { family: "IPv6", file: "/proc/net/ipv6_route", link: 9, mask: 1, metric: 5, radix: 16 },
] as const;

/**
 * Returns the first address of the interface that has the default route. Undefined if there is none, and on other systems than
 * Linux. Throws if this process may not list the interfaces.
 */
export function defaultRouteAddress(): string | undefined {
  for (const { family, file, link, mask, metric, radix } of TABLES) {
    if (!existsSync(file)) continue;
    const metricOf = (route: readonly string[]): number => Number.parseInt(route[metric] ?? "", radix);
    const found = readFileSync(file, "utf8")
      .split("\n")
      .map((line) => line.split(/\s+/))
      .filter((route) => /^0+$/.test(route[mask] ?? ""))
      .sort((one, other) => metricOf(one) - metricOf(other))
      .flatMap((route) => networkInterfaces()[route[link] ?? ""] ?? [])
      // An address with a scope is valid only on its link.
      .find((each) => each.family === family && !each.internal && !each.scopeid);
    if (found !== undefined) return found.address;
  }
  return undefined;
}
