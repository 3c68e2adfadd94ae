/** As much of Kubernetes' API as Helm needs for `lookup`, with the objects of the release "db" in the namespace "shop". */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { vi } from "vitest";
import { freePorts } from "../support/ports.ts";

export interface Existing {
  /** Those of the StatefulSet. Undefined if there is none. */
  readonly variables?: readonly { readonly name: string; readonly value: string }[];
  /** Those of the headless service. */
  readonly annotations?: object;
  readonly claims?: readonly string[];
  /** Further fields of the StatefulSet's `spec`. */
  readonly spec?: object;
}

const KINDS = {
  v1: ["PersistentVolumeClaim", "Secret", "Service"],
  "apps/v1": ["StatefulSet"],
  "networking.k8s.io/v1": ["NetworkPolicy"],
  "policy/v1": ["PodDisruptionBudget"],
};

function answersOf({ variables, annotations, claims = [], spec }: Existing): Record<string, object | undefined> {
  const groups = Object.keys(KINDS)
    .filter((groupVersion) => groupVersion !== "v1")
    .map((groupVersion) => ({ name: groupVersion.split("/")[0], versions: [{ groupVersion, version: "v1" }] }));
  const resourceLists = Object.entries(KINDS).map(([groupVersion, kinds]) => [
    `${groupVersion === "v1" ? "/api" : "/apis"}/${groupVersion}`,
    { groupVersion, resources: kinds.map((kind) => ({ name: `${kind.toLowerCase()}s`, kind, namespaced: true })) },
  ]);
  return {
    "/version": { major: "1", minor: "33", gitVersion: "v1.33.0" },
    "/api": { kind: "APIVersions", versions: ["v1"] },
    "/apis": { kind: "APIGroupList", groups },
    ...Object.fromEntries(resourceLists),
    "/api/v1/namespaces/shop/persistentvolumeclaims": {
      apiVersion: "v1",
      kind: "PersistentVolumeClaimList",
      items: claims.map((name) => ({ metadata: { name } })),
    },
    "/api/v1/namespaces/shop/services/db-quorate-headless": annotations && {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "db-quorate-headless", namespace: "shop", annotations },
    },
    "/apis/apps/v1/namespaces/shop/statefulsets/db-quorate": variables && {
      apiVersion: "apps/v1",
      kind: "StatefulSet",
      metadata: { name: "db-quorate", namespace: "shop" },
      spec: {
        replicas: 3,
        serviceName: "db-quorate-headless",
        template: { spec: { containers: [{ env: variables }] } },
        ...spec,
      },
      status: { replicas: 3, readyReplicas: 3 },
    },
  };
}

export async function startKubernetesApi(existing: Existing): Promise<AsyncDisposable & { kubeconfig: string }> {
  const answers = answersOf(existing);
  const server = createServer((request, response) => {
    const answer = answers[request.url?.split("?")[0] ?? ""];
    response.writeHead(answer ? 200 : 404, { "content-type": "application/json" });
    response.end(JSON.stringify(answer ?? { apiVersion: "v1", kind: "Status", reason: "NotFound", code: 404 }));
  });
  const [port] = await freePorts(1);
  await once(server.listen(port, "127.0.0.1"), "listening");
  const directory = mkdtempSync(join(tmpdir(), "quorate-kubeconfig-"));
  const kubeconfig = join(directory, "config");
  const settings = {
    clusters: [{ name: "test", cluster: { server: `http://127.0.0.1:${port}` } }],
    contexts: [{ name: "test", context: { cluster: "test" } }],
    "current-context": "test",
  };
  writeFileSync(kubeconfig, JSON.stringify(settings), { mode: 0o600 });
  vi.stubEnv("KUBECACHEDIR", directory);
  return {
    kubeconfig,
    [Symbol.asyncDispose]: async () => {
      vi.unstubAllEnvs();
      await once(server.close(), "close");
      rmSync(directory, { recursive: true });
    },
  };
}
