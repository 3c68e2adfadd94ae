/** What surrounds every page. */
import type { FunctionComponent } from "preact";
import { useEffect, useErrorBoundary, useRef } from "preact/hooks";
import { Announcements } from "./announce.tsx";
import { ErrorNote } from "./feedback.tsx";
import { isLinkLost } from "./link.ts";
import { pages } from "./pages.ts";
import { clusters, href, usePlace } from "./router.ts";
import { useShared } from "./shared-value.ts";

export function Frame() {
  const { cluster, page } = usePlace();
  const shown = clusters.includes(cluster) ? pages.find(({ name }) => name === page) : undefined;
  const title = shown?.title ?? "Not found";
  const main = useRef<HTMLElement>(null);
  useEffect(() => {
    document.title = `${title} · ${cluster} · Quorate console`;
  }, [title, cluster]);
  return (
    <>
      <header class="top">
        <button type="button" class="skip" onClick={() => main.current?.focus()}>
          Skip to the content
        </button>
        <span class="brand">Quorate</span>
        <nav aria-label="Pages">
          {pages.map(({ name, title }) => (
            <a key={name} href={href(name)} aria-current={name === page ? "page" : undefined}>
              {title}
            </a>
          ))}
        </nav>
        <ClusterChoice />
      </header>
      <main ref={main} tabIndex={-1}>
        <h1 class="sr-only">{title}</h1>
        {useShared(isLinkLost) && (
          <p class="note critical" role="alert">
            <strong>The connection to the console is lost, so this page is not current.</strong> It continues when the
            connection is back. If <code>quorate console</code> has ended, start it again and open its new address.
          </p>
        )}
        {shown === undefined ? (
          <p class="empty">
            This console has no such page or cluster. <a href={href("health", {}, clusters[0])}>Go to the start.</a>
          </p>
        ) : (
          <Contained key={`${page} ${cluster}`} Page={shown.Page} />
        )}
        <Announcements />
      </main>
    </>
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
    <label class="cluster-name">
      Cluster
      <select value={cluster} onChange={({ currentTarget }) => location.assign(href(page, {}, currentTarget.value))}>
        {clusters.map((name) => (
          <option key={name} value={name}>
            {name}
          </option>
        ))}
      </select>
    </label>
  );
}
