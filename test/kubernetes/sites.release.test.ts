/** Two releases with TLS form one cluster: three voters with priorities, and a replica. */
import { describe, expect, test } from "vitest";
import { Namespace, STEP_MS } from "./namespace.ts";

const SIZES = { east: 3, west: 1 };
type Site = keyof typeof SIZES;

describe("voters and replicas in two releases", { timeout: STEP_MS }, () => {
  const space = new Namespace("restricted");
  const domain = (site: Site) => `${site}-headless.${space.name}.svc.cluster.local`;
  const peerUrls = (site: Site) =>
    Array.from({ length: SIZES[site] }, (_, number) => `https://${site}-${number}.${domain(site)}:2380`);
  const quorate = (pod: string, words: string) => space.sh(`kubectl exec ${pod} -- quorate ${words}`);

  async function deploy(site: Site, more: object = {}): Promise<void> {
    const other = site === "east" ? "west" : "east";
    const values = {
      fullnameOverride: site,
      insecure: true,
      replicaCount: SIZES[site],
      tls: { existingSecret: site, peerHostnames: [`${other}-0.${domain(other)}`] },
      networkPolicy: { peersFrom: [{ podSelector: { matchLabels: { "app.kubernetes.io/instance": other } } }] },
    };
    space.write("values.json", JSON.stringify({ ...values, ...more }));
    await space.sh(`helm upgrade --install ${site} packaging/helm/quorate --set image.repository=$IMAGE --values values.json
      kubectl rollout status statefulset/${site} --timeout 4m`);
  }

  /** Returns the names of the members, with a star for each voter. */
  async function members(pod: string): Promise<string> {
    const rows = (await quorate(pod, "member list")).split("\n").map((line) => line.split(", "));
    const names = rows.map((row) => `${row[2]}${row.at(-1) === "false" ? "*" : ""}`);
    return names.sort().join(" ");
  }

  test("the pod with the highest priority leads", async () => {
    await space.sh(`quorate certs "east=*.${domain("east")}" "west=*.${domain("west")}"
      for site in east west; do kubectl create secret generic $site --from-file certs/$site; done`);
    await deploy("east", { leaderPriorities: [0, 1, 2] });
    await space.until("kubectl exec east-0 -- quorate endpoint status | grep '//east-2.*, true, false, '");
  });

  test("a replica joins, and serves writes and reads", async () => {
    await deploy("west", { replicaOf: peerUrls("east") });
    await quorate("west-0", "put greeting hello");
    expect(await quorate("west-0", "get greeting --print-value-only")).toBe("hello");
    expect(await members("west-0")).toBe("east-0* east-1* east-2* west-0");
  });

  test("the releases swap their roles after a move", async () => {
    await quorate("west-0", "set-voters --voters west-0");
    expect(await members("east-0")).toBe("east-0 east-1 east-2 west-0*");
    expect(await quorate("east-0", "get greeting --print-value-only")).toBe("hello");
  });

  test("the replicas are promoted after the loss of the voters", async () => {
    await space.sh(`helm uninstall west
      kubectl delete pod west-0 --grace-period 1 --ignore-not-found`);
    await quorate("east-0", "force-new-cluster --confirm-lost --voters east-0,east-1,east-2");
    expect(await members("east-1")).toBe("east-0* east-1* east-2*");
    expect(await quorate("east-1", "get greeting --print-value-only")).toBe("hello");
  });
});
