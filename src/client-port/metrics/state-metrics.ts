import { STATE_NAMES } from "../../platform/metrics/member-state.ts";
import type { Observer } from "../../platform/metrics/observer.ts";
import type { MetricPage } from "./metric-page.ts";

export function addStateMetrics(page: MetricPage, observer: Observer): void {
  page.gauge("quorate_member_state", "1 for the current state of this member, and 0 for the others.", () =>
    STATE_NAMES.map((state) => ({ labels: { state }, value: Number(state === observer.state.name) })),
  );
}
