import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../../support/cluster.ts";
import { freePorts } from "../../support/ports.ts";
import { until } from "../../support/until.ts";
import { alertsFile } from "./monitoring.ts";

interface Alert {
  readonly state: "pending" | "firing";
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

/** A Prometheus that scrapes a cluster every two seconds, with the alert rules of the project. */
export class Prometheus {
  readonly #process: ChildProcess;
  readonly #url: string;

  private constructor(child: ChildProcess, url: string) {
    this.#process = child;
    this.#url = url;
  }

  /** Alerts fire after five seconds instead of minutes. */
  static async start({ directory, endpoints }: Cluster): Promise<Prometheus> {
    const [port] = await freePorts(1);
    const rules = join(directory, "alerts.yml");
    writeFileSync(rules, readFileSync(alertsFile, "utf8").replace(/^( +for): \w+$/gm, "$1: 5s"));
    const config = join(directory, "prometheus.yml");
    writeFileSync(
      config,
      JSON.stringify({
        global: { scrape_interval: "2s", scrape_timeout: "2s", evaluation_interval: "1s" },
        rule_files: [rules],
        scrape_configs: [{ job_name: "quorate", static_configs: [{ targets: endpoints }] }],
      }),
    );
    const address = `127.0.0.1:${port}`;
    const data = join(directory, "prometheus");
    const child = spawn(
      "prometheus",
      [`--config.file=${config}`, `--storage.tsdb.path=${data}`, `--web.listen-address=${address}`],
      { stdio: "ignore" },
    );
    process.once("exit", () => child.kill("SIGKILL"));
    const prometheus = new Prometheus(child, `http://${address}/api/v1`);
    await until("every member was scraped", async () => {
      const found = await prometheus.query('up{job="quorate"} == 1').catch(() => []);
      return found.length === endpoints.length;
    });
    return prometheus;
  }

  /** Returns the labels of each series of the result. Rejects if the query is malformed. */
  async query(expr: string): Promise<readonly Readonly<Record<string, string>>[]> {
    const data = (await this.#get(`/query?query=${encodeURIComponent(expr)}`)) as {
      result: readonly { metric: Readonly<Record<string, string>> }[];
    };
    return data.result.map(({ metric }) => metric);
  }

  /** Returns the names of the alerts that fire, without those that wait. */
  async firing(): Promise<ReadonlySet<string>> {
    const { alerts } = (await this.#get("/alerts")) as { alerts: readonly Alert[] };
    return new Set(alerts.filter(({ state }) => state === "firing").map(({ labels }) => labels["alertname"] ?? ""));
  }

  async annotationsOf(name: string): Promise<readonly Alert["annotations"][]> {
    const { alerts } = (await this.#get("/alerts")) as { alerts: readonly Alert[] };
    return alerts.filter(({ labels }) => labels["alertname"] === name).map(({ annotations }) => annotations);
  }

  async #get(path: string): Promise<unknown> {
    const response = await fetch(this.#url + path);
    const answer = (await response.json()) as { status: string; error?: string; data: unknown };
    if (answer.status !== "success") throw new Error(`${path}: ${answer.error}`);
    return answer.data;
  }

  async stop(): Promise<void> {
    const ended = new Promise((resolve) => this.#process.once("exit", resolve));
    this.#process.kill("SIGKILL");
    await ended;
  }
}
