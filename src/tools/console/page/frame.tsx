/** What surrounds every page. */
import type { FunctionComponent } from "preact";
import { useEffect, useErrorBoundary, useMemo, useRef } from "preact/hooks";
import type { HealthReport } from "../health.ts";
import { Announcements } from "./announce.tsx";
import { clockText, isForeignZone, timeZone } from "./clock.ts";
import { Button } from "./controls.tsx";
import { ErrorNote } from "./feedback.tsx";
import { Reports } from "./health/health-page.tsx";
import { useStream } from "./hooks.ts";
import { isLinkLost } from "./link.ts";
import { emptyKeptLog, KeptLog } from "./live/change-log.ts";
import { pages } from "./pages.ts";
import { clusters, href, usePlace } from "./router.ts";
import { useShared } from "./shared-value.ts";

export function Frame() {
  const { cluster, page } = usePlace();
  const shown = clusters.includes(cluster) ? pages.find(({ name }) => name === page) : undefined;
  const title = shown?.title ?? "Not found";
  const reports = useStream("health.reports", clusters.includes(cluster) ? {} : undefined);
  const { value: restoredAt = 0 } = useStream("health.restoredAt", clusters.includes(cluster) ? {} : undefined);
  const report = reports.error === undefined ? reports.value : undefined;
  const trouble = report?.severity === "warning" || report?.severity === "critical" ? report.severity : undefined;
  const keptLog = useMemo(emptyKeptLog, [restoredAt]);
  const heading = useRef<HTMLHeadingElement>(null);
  const isFirst = useRef(true);
  useEffect(() => {
    document.title = `${trouble === undefined ? "" : `(${trouble}) `}${title} · ${cluster} · Quorate console`;
  }, [title, cluster, trouble]);
  useEffect(() => {
    // A screen reader then reads the title. A page may have placed the focus itself.
    if (!isFirst.current && !document.activeElement?.closest("main")) heading.current?.focus();
    isFirst.current = false;
  }, [page]);
  return (
    <Reports.Provider value={reports}>
      <header class="row top">
        <Button label="Skip to the content" class="skip" onClick={() => heading.current?.focus()} />
        <span class="brand">Quorate</span>
        <nav class="pages" aria-label="Pages">
          {pages.map(({ name, title }) => (
            <a key={name} href={href(name)} aria-current={name === page ? "page" : undefined}>
              {title}
              {name === "health" && trouble && <span class={`dot ${trouble}`} role="img" aria-label={trouble} />}
            </a>
          ))}
        </nav>
        {isForeignZone && <span class="muted">Times in {timeZone}</span>}
        <ClusterChoice />
      </header>
      <main>
        <h1 ref={heading} class="sr-only" tabIndex={-1}>
          {title}
        </h1>
        {useShared(isLinkLost) && (
          <p class="note critical link-lost" role="alert">
            <strong>The connection to the console is lost, so this page is not current.</strong> It continues when the
            connection is back. If <code>quorate console</code> has ended, start it again and open its new address.
          </p>
        )}
        <div class="live-region" aria-live="polite">
          {restoredAt > 0 && (
            <p class="note notice">
              At {clockText(restoredAt)}, the cluster had other data, as after a restore from a backup. The console
              shows only the data since then.
            </p>
          )}
          {page !== "health" && report !== undefined && <Outage report={report} />}
        </div>
        {shown === undefined ? (
          <p class="empty">
            This console has no such page or cluster. <a href={href("health", {}, clusters[0])}>Go to the start.</a>
          </p>
        ) : (
          <KeptLog.Provider value={keptLog}>
            <Contained key={`${page} ${restoredAt}`} Page={shown.Page} />
          </KeptLog.Provider>
        )}
        <Announcements />
      </main>
    </Reports.Provider>
  );
}

/** Only what explains failures of other pages. A warning such as an old backup can last for days. */
function Outage({ report: { severity, summary, members } }: { readonly report: HealthReport }) {
  if (severity !== "critical" && members.every(({ isReachable }) => isReachable)) return null;
  return (
    <p class={`note ${severity}`}>
      {summary} <a href={href("health")}>What to do</a>
    </p>
  );
}

/** A mistake in one page leaves the others usable. */
function Contained({ Page }: { readonly Page: FunctionComponent }) {
  const [error, retry] = useErrorBoundary((thrown) => reportError(thrown));
  return error === undefined ? <Page /> : <ErrorNote error={error} retry={retry} />;
}

function ClusterChoice() {
  const { cluster, page } = usePlace();
  if (clusters.length === 1) return <span class="cluster-name">{clusters[0]}</span>;
  return (
    <nav class="cluster-name" aria-label="Clusters">
      {clusters.map((name) => (
        <a key={name} href={href(page, {}, name)} aria-current={name === cluster ? "true" : undefined}>
          {name}
        </a>
      ))}
    </nav>
  );
}
