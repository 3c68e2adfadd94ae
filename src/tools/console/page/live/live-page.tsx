import "./live.css";
import { href, usePlace } from "../router.ts";
import { ChangesView } from "./changes-view.tsx";
import { LeasesView, LocksView } from "./holders-view.tsx";

const VIEWS = [
  { view: undefined, title: "Changes", View: ChangesView },
  { view: "locks", title: "Locks and elections", View: LocksView },
  { view: "leases", title: "Leases", View: LeasesView },
] as const;

export function LivePage() {
  const { params } = usePlace();
  const shown = VIEWS.find(({ view }) => view === params.view) ?? VIEWS[0];
  return (
    <section class="card stack live">
      <nav class="tabs" aria-label="Views">
        {VIEWS.map(({ view, title }) => (
          <a key={title} href={href("live", { view })} aria-current={view === shown.view ? "true" : undefined}>
            {title}
          </a>
        ))}
      </nav>
      <shown.View />
    </section>
  );
}
