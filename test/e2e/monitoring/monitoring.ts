import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { root } from "../../support/cluster.ts";

/** The files for Prometheus and Grafana that belong to the project. */
export const alertsFile = join(root, "monitoring", "alerts.yml");
const dashboardFile = join(root, "monitoring", "dashboard.json");

interface Query {
  /** The alert or the panel. */
  readonly of: string;
  readonly expr: string;
}

export function alertQueries(): readonly Query[] {
  const { groups } = parse(readFileSync(alertsFile, "utf8")) as {
    groups: readonly { rules: readonly { alert?: string; record?: string; expr: string }[] }[];
  };
  return groups.flatMap(({ rules }) => rules.map(({ alert, record, expr }) => ({ of: alert ?? record ?? "", expr })));
}

/** With values for the variables that Grafana replaces. */
export function dashboardQueries(): readonly Query[] {
  const { panels } = JSON.parse(readFileSync(dashboardFile, "utf8")) as {
    panels: readonly { title: string; targets?: readonly { expr: string }[] }[];
  };
  return panels.flatMap(({ title, targets = [] }) =>
    targets.map(({ expr }) => ({
      of: title,
      expr: expr.replaceAll("$job", "quorate").replaceAll("$instance", ".*").replaceAll("$__rate_interval", "20s"),
    })),
  );
}

/** The metrics of a query, each with the labels that it is selected by or that the query groups by. Recorded series are left out. */
export function usedIn(expr: string): readonly { readonly name: string; readonly labels: readonly string[] }[] {
  const grouped = [...expr.matchAll(/\bby \(([^)]*)\)/g)].flatMap(([, labels = ""]) => labels.split(/, */));
  return [...expr.matchAll(/(?<!:)\b([a-z]\w*)\{([^}]*)\}/g)].map(([, name = "", matchers = ""]) => {
    const selected = [...matchers.matchAll(/(\w+)(?:=~|!~|!=|=)"/g)].map(([, label = ""]) => label);
    // Prometheus adds these two itself.
    const labels = [...selected, ...grouped].filter((label) => label !== "job" && label !== "instance");
    return { name, labels: [...new Set(labels)] };
  });
}
