import type { Observer } from "../../../platform/metrics/observer.ts";
import type { DistributionSample, MetricPage, Sample } from "./metric-page.ts";

/** The requests of clients, and how long commands take to be applied. */
export function addRequestMetrics(page: MetricPage, observer: Observer): void {
  page.counter("etcd_server_client_requests_total", "Requests by the API version of the client.", function* () {
    yield* requestsOf(observer, "unary");
    yield* requestsOf(observer, "stream");
  });
  page.histogram("etcd_server_apply_duration_seconds", "Durations of applying a command.", function* () {
    for (const [command, { succeeded, failed }] of observer.applyTimes) {
      const op = command.charAt(0).toUpperCase() + command.slice(1);
      yield* timesOf(op, "true", succeeded);
      yield* timesOf(op, "false", failed);
    }
  });
  page.fields("counter", observer, {
    slowApplies: ["etcd_server_slow_apply_total", "Writes and reads that took longer than --warning-apply-duration."],
    receivedBytes: ["etcd_network_client_grpc_received_bytes_total", "Bytes of the requests of gRPC clients."],
    sentBytes: ["etcd_network_client_grpc_sent_bytes_total", "Bytes of the responses to gRPC clients."],
  });
}

function* requestsOf(observer: Observer, type: "unary" | "stream"): Generator<Sample> {
  for (const [version, { requests }] of observer[`${type}Requests`].counts) {
    const client_api_version = Buffer.from(version, "latin1").toString();
    if (requests > 0) yield { labels: { client_api_version, type }, value: requests };
  }
}

function* timesOf(op: string, success: string, value: DistributionSample["value"]): Generator<DistributionSample> {
  if (value.count > 0) yield { labels: { op, success, version: "v3" }, value };
}
