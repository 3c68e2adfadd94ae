import { type MemberState, STATE_NAMES } from "../../../platform/member-state.ts";
import type { MetricPage } from "./metric-page.ts";

export function addStateMetrics(page: MetricPage, current: MemberState): void {
  page.gauge("quorate_member_state", "1 for the current state of this member, and 0 for the others.", () =>
    STATE_NAMES.map((state) => ({ labels: { state }, value: Number(state === current.name) })),
  );
}
