import type { Env } from "../../../platform/env.ts";
import type { TlsFiles } from "../../../platform/tls/tls-files.ts";
import { MetricPage } from "./metric-page.ts";
import type { ReadMetrics } from "./process-metrics.ts";

/** Adds the ends of the certificates in use to the metrics of the process. */
export function withCertificateMetrics(ofProcess: ReadMetrics, files: readonly TlsFiles[], env: Env): ReadMetrics {
  const page = new MetricPage();
  page.gauge("quorate_certificate_expiry_timestamp_seconds", "When the certificate in a file expires.", () =>
    files
      .flatMap((each) => each.current().expiries)
      .map(({ flag, path, endsAt }) => ({ labels: { flag, file: path }, value: endsAt / 1_000 })),
  );
  // Reading the metrics needs no login, so only the log names the clients.
  page.gauge(
    "quorate_certificate_client_expiry_timestamp_seconds",
    "When the first certificate of a recent client expires.",
    () =>
      files
        .flatMap(({ clients }) => clients.check(env.wallClock()) ?? [])
        .map((endsAt) => ({ labels: {}, value: endsAt / 1_000 })),
  );
  return async () => `${page.text()}${await ofProcess()}`;
}
