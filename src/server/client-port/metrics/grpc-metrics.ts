import { rpcs } from "../../../../proto/generated/services.ts";
import { Code } from "../../../api/errors.ts";
import type { CallCounts, Observer } from "../../../platform/metrics/observer.ts";
import type { Labels, MetricPage } from "./metric-page.ts";

const TYPES = { unary: "unary", serverStream: "server_stream", bidi: "bidi_stream" } as const;
const CODES = Object.entries(Code);

interface Method {
  readonly labels: Labels;
  /** With the label of each status code. */
  readonly coded: readonly (readonly [code: number, labels: Labels])[];
}

/** By path. */
const methods: ReadonlyMap<string, Method> = new Map(
  Object.values(rpcs).map(({ path, service, method, stream }) => {
    const labels = { grpc_method: method, grpc_service: service, grpc_type: TYPES[stream] };
    return [path, { labels, coded: CODES.map(([name, code]) => [code, { grpc_code: name, ...labels }] as const) }];
  }),
);

/** The calls of gRPC clients. Every method has its series from the start, so that the rate of the first call is known. */
export function addGrpcMetrics(page: MetricPage, observer: Observer): void {
  const served = function* (): Generator<Method & { readonly counts: CallCounts }> {
    for (const [path, counts] of observer.calls) {
      const method = methods.get(path);
      if (method !== undefined) yield { ...method, counts };
    }
  };
  const byMethod = () => Array.from(served(), ({ labels, counts }) => ({ labels, value: counts }));
  page.fields("counter", byMethod, {
    started: ["grpc_server_started_total", "Calls that were started."],
    received: ["grpc_server_msg_received_total", "Messages received from clients."],
    sent: ["grpc_server_msg_sent_total", "Messages sent to clients."],
  });
  page.counter("grpc_server_handled_total", "Calls that have ended, by status code.", function* () {
    for (const { coded, counts } of served()) {
      for (const [code, labels] of coded) yield { labels, value: counts.handled[code] as number };
    }
  });
  if (!observer.hasCallSeconds) return;
  page.histogram("grpc_server_handling_seconds", "Durations of calls.", function* () {
    for (const { labels, counts } of served()) {
      if (counts.seconds !== undefined) yield { labels, value: counts.seconds };
    }
  });
}
