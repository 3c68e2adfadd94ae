import { hexId } from "../../../api/ids.ts";
import type { Server } from "../../member/server.ts";
import type { MetricPage } from "./metric-page.ts";

/** `quorate doctor` reads these, because they need neither a leader nor a login. */
export function addTimelineMetrics(page: MetricPage, server: Server): void {
  const series = (field: "revision" | "keys") => () =>
    server.measure().histories.map(({ id, claim, history, [field]: value }) => ({
      labels: { member: hexId(id), history: claim, origin: history?.origin ?? "", since: history?.since ?? "" },
      value,
    }));
  page.gauge(
    "quorate_history_revision",
    "The revision of this member, and of peers of another timeline.",
    series("revision"),
  );
  page.gauge("quorate_history_keys", "The keys of this member, and of peers of another timeline.", series("keys"));
  page.gauge("quorate_replica_left_behind", "1 for each replica of a former timeline that calls this member.", () =>
    server.measure().leftBehindReplicas.map((name) => ({ labels: { name }, value: 1 })),
  );
}
