import { keyText } from "../../../api/key-text.ts";
import type { PrefixUse } from "../../member/prefix-quotas.ts";
import type { Server } from "../../member/server.ts";
import type { MetricPage, Sample } from "./metric-page.ts";

const UNITS = ["keys", "bytes"] as const;

export function addPrefixMetrics(page: MetricPage, server: Server): void {
  const samples = (amountOf: (use: PrefixUse) => PrefixUse["used"]): Sample[] =>
    server.prefixUses().flatMap((use) =>
      UNITS.flatMap((unit) => {
        const value = amountOf(use)?.[unit] ?? Infinity;
        return value === Infinity ? [] : { labels: { prefix: keyText(use.quota.prefix), unit }, value };
      }),
    );
  page.gauge("quorate_prefix_use", "The current keys or bytes of a prefix that has a quota.", () =>
    samples(({ used }) => used),
  );
  page.gauge("quorate_prefix_limit", "The keys or bytes that --prefix-quota allows.", () =>
    samples(({ quota }) => quota),
  );
}
