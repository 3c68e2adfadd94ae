import type { MemberState } from "../../../platform/member-state.ts";
import type { Observer } from "../../../platform/metrics/observer.ts";
import type { Server } from "../../member/server.ts";
import { addArchiveMetrics } from "./archive-metrics.ts";
import { addGrpcMetrics } from "./grpc-metrics.ts";
import { MetricPage } from "./metric-page.ts";
import { addPeerMetrics } from "./network-metrics.ts";
import { addPrefixMetrics } from "./prefix-metrics.ts";
import type { ReadMetrics } from "./process-metrics.ts";
import { addRequestMetrics } from "./request-metrics.ts";
import { addServerMetrics } from "./server-metrics.ts";
import { addSettingsMetrics } from "./settings-metrics.ts";
import { addSnapshotMetrics } from "./snapshot-metrics.ts";
import { addStateMetrics } from "./state-metrics.ts";
import { addDiskMetrics, addKeyMetrics, addWatchAndLeaseMetrics } from "./store-metrics.ts";
import { addTimelineMetrics } from "./timeline-metrics.ts";

export const METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8";

/** Creates the metrics of one incarnation of a member. `ofProcess` is the same for all incarnations. */
export function createMetrics(
  server: Server,
  state: MemberState,
  observer: Observer,
  ofProcess: ReadMetrics,
): ReadMetrics {
  const page = new MetricPage();
  addStateMetrics(page, state);
  addServerMetrics(page, server, observer);
  addRequestMetrics(page, observer);
  addDiskMetrics(page, server, observer);
  addKeyMetrics(page, server);
  addPrefixMetrics(page, server);
  addWatchAndLeaseMetrics(page, server, observer);
  addPeerMetrics(page, server);
  addTimelineMetrics(page, server);
  addSettingsMetrics(page, server);
  addSnapshotMetrics(page, observer);
  addArchiveMetrics(page, () => server.measure().archive, observer);
  addGrpcMetrics(page, observer);
  page.counter(
    "quorate_audit_dropped_lines_total",
    "Lines that are missing in the audit log.",
    () => server.audit?.output.dropped ?? 0,
  );
  return async () => `${page.text()}${await ofProcess()}`;
}
