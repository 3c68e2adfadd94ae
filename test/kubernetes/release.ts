import { expect } from "vitest";
import type { Namespace } from "./namespace.ts";
import type { Plan, Report } from "./writers.ts";

export const UPGRADE = "helm upgrade quorate packaging/helm/quorate --reuse-values";

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** The members of one StatefulSet, and a pod that writes to them. */
export class Release {
  readonly #space: Namespace;
  readonly #name: string;
  readonly #headless: string;
  readonly #scheme: string;
  #hasWriters = false;

  constructor(space: Namespace, scheme: "http" | "https", name = "quorate", headless = `${name}-headless`) {
    this.#space = space;
    this.#scheme = scheme;
    this.#name = name;
    this.#headless = headless;
  }

  endpoints(size: number): string[] {
    const domain = `${this.#headless}.${this.#space.name}.svc.cluster.local`;
    return Array.from({ length: size }, (_, i) => `${this.#scheme}://${this.#name}-${i}.${domain}:2379`);
  }

  async startWriters(plan: Plan): Promise<void> {
    await this.#space.startPod("writers", {
      command: ["node", "/writers.cjs", JSON.stringify(plan)],
      readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1 },
    });
    this.#hasWriters = true;
    expect((await this.#report(0)).problems).toEqual([]);
  }

  /** Runs `act`, waits for `size` ready voters, prints the figures, and checks that each member has all acknowledged writes. */
  async step(what: string, size: number, act: () => Promise<unknown>): Promise<void> {
    const started = performance.now();
    await act();
    await this.#settled(size);
    console.log(`  ${what}: ${seconds(performance.now() - started)}`);
    if (!this.#hasWriters) return;
    const { clients, problems } = await this.#report(size);
    for (const { name, puts, failures, longestGapMs } of clients) {
      const example = failures.length > 0 ? ` (${failures[0]})` : "";
      console.log(
        `    ${name}: ${puts} puts, longest gap ${seconds(longestGapMs)}, ${failures.length} failed${example}`,
      );
    }
    expect(problems).toEqual([]);
  }

  async #settled(size: number): Promise<void> {
    const fields =
      "{.metadata.generation} {.status['observedGeneration','replicas','updatedReplicas','readyReplicas']}";
    await this.#space.until(`
      kubectl get statefulset ${this.#name} --output "jsonpath=${fields}" | grep -Ex '([0-9]+) \\1( ${size}){3}'
      kubectl exec ${this.#name}-0 -- quorate member list >members
      test "$(wc -l <members) $(grep -c ', started, .*, false$' members)" = "${size} ${size}"`);
  }

  async #report(size: number): Promise<Report> {
    const query = this.endpoints(size).map((endpoint) => `at=${endpoint}`);
    const path = `/api/v1/namespaces/$NAMESPACE/pods/writers:8080/proxy/?${query.join("&")}`;
    return JSON.parse(await this.#space.sh(`kubectl get --raw "${path}"`));
  }
}
