/** What Helm renders from the chart. The other tests of this folder need a Kubernetes. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { assert, expect, onTestFinished, test } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { parseConfig } from "../../src/server/config/config.ts";
import { root } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";
import { type Existing, startKubernetesApi } from "./lookup-api.ts";

const CHART = "packaging/helm/quorate";
const EVERYTHING =
  "tls.certManager.issuerRef.name=ca,tls.clientCertAuth=true,auth.existingSecret=root,serviceMonitor.enabled=true," +
  "archive.url=s3://b/p,archive.existingSecret=s3,archive.recipients={age1x},archive.identitySecret=age,archive.readOnly=true";

const read = (file: string): string => readFileSync(join(root, file), "utf8");
const helm = (...words: string[]) =>
  run("helm", ["--set=image.repository=image,insecure=true", ...words], { cwd: root });
const template = (...words: string[]) => helm("template", "db", CHART, "--namespace=shop", ...words);

/** Returns the last object of each kind. */
async function render(...words: string[]) {
  const { code, stdout, stderr } = await template(...words);
  expect(code, stderr).toBe(0);
  return Object.fromEntries(parseAllDocuments(stdout).map((each) => [each.get("kind"), each.toJS()]));
}

/** Returns the variables of the second pod. */
async function environment(...words: string[]): Promise<Record<string, string | undefined>> {
  const { StatefulSet } = await render(...words);
  const variables: { name: string; value?: string }[] = StatefulSet.spec.template.spec.containers[0].env;
  return Object.fromEntries(variables.map(({ name, value }) => [name, value?.replace("$(POD_NAME)", "db-quorate-1")]));
}

test("the chart has the version of the package", () => {
  const { version } = JSON.parse(read("package.json"));
  expect(parse(read(`${CHART}/Chart.yaml`))).toMatchObject({ version, appVersion: version });
});

test.each(["replicaCount=3", EVERYTHING])(
  "with %s, it passes the linter, renders the same twice, and configures a member",
  async (values) => {
    expect(await helm("lint", "--strict", CHART, "--set", values)).toMatchObject({ code: 0 });
    expect(await render("--set", values)).toEqual(await render("--set", values));
    const parsed = parseConfig([], await environment("--set", values), () => "the content of a secret");
    assert(parsed.kind === "run");
    expect(parsed.config.name).toBe("db-quorate-1");
    expect(parsed.config.archive?.isReadOnly).toBe(values === EVERYTHING ? true : undefined);
    // As in etcd, a metrics port without TLS draws a warning. The kubelet's probes have no certificate.
    expect(parsed.config.warnings.filter((text) => !text.endsWith("for http://0.0.0.0:2381"))).toEqual([]);
  },
);

test("all replicas are in --join, and settings keep their values", async () => {
  const settings = { "quota-backend-bytes": 8e9, "pre-vote": false, "auto-compaction-retention": 0 };
  expect(await environment("--set=replicaCount=2", `--set-json=settings=${JSON.stringify(settings)}`)).toMatchObject({
    ETCD_JOIN: [0, 1].map((i) => `http://db-quorate-${i}.db-quorate-headless.shop.svc.cluster.local:2380`).join(),
    ETCD_CLUSTER_SIZE: "2",
    ETCD_QUOTA_BACKEND_BYTES: "8000000000",
    ETCD_PRE_VOTE: "false",
    ETCD_AUTO_COMPACTION_RETENTION: "0",
  });
});

test("only a new cluster compacts before the quota without being asked, and an upgrade keeps the value", async () => {
  const name = "ETCD_AUTO_COMPACTION_BEFORE_QUOTA";
  const valueWith = async (existing: Existing, ...words: string[]) => {
    await using api = await startKubernetesApi(existing);
    const connected = ["--dry-run=server", "--disable-openapi-validation", `--kubeconfig=${api.kubeconfig}`];
    return (await environment(...connected, ...words))[name];
  };
  const on = { variables: [{ name, value: "true" }] };
  expect(await valueWith({ claims: ["data-other-0"] })).toBe("true");
  expect(await valueWith({})).toBe("true");
  expect(await valueWith({ claims: ["data-db-quorate-1"] })).toBeUndefined();
  expect(await valueWith({}, "--is-upgrade")).toBeUndefined();
  expect(await valueWith({ variables: [] }, "--is-upgrade")).toBeUndefined();
  expect(await valueWith(on, "--is-upgrade")).toBe("true");
  expect(await valueWith(on, "--is-upgrade", "--set=settings.auto-compaction-before-quota=false")).toBe("false");
  // A failed upgrade can leave the release without its StatefulSet.
  await using api = await startKubernetesApi({});
  const installed = await render("--dry-run=server", "--disable-openapi-validation", `--kubeconfig=${api.kubeconfig}`);
  expect(await valueWith({ annotations: installed.Service.metadata.annotations }, "--is-upgrade")).toBe("true");
  // Tools that only render the chart also upgrade this way.
  expect((await environment())[name]).toBeUndefined();
  expect((await environment("--set=settings.auto-compaction-before-quota=true"))[name]).toBe("true");
}, 120_000);

test("in maintenance, the pods have the volumes and variables of the members, but run none", async () => {
  const podOf = async (...words: string[]) => (await render(...words)).StatefulSet.spec.template.spec;
  const [usual, idle] = await Promise.all([podOf(), podOf("--set=maintenance=true,leaderPriorities={2}")]);
  const { livenessProbe, readinessProbe, ...container } = usual.containers[0];
  expect(idle).toEqual({
    ...usual,
    // `sleep` ignores SIGTERM as process 1.
    terminationGracePeriodSeconds: 1,
    containers: [{ ...container, command: ["sleep", "infinity"] }],
  });
});

test.each([
  ["quorate", true, "Retain", true],
  ["sleep", false, "Retain", true],
  ["quorate", false, "Retain", false],
  ["sleep", true, "Retain", false],
  ["quorate", true, "Delete", false],
])(
  "pods that run %s, maintenance=%s, claims with the policy %s: all pods are replaced at once is %s",
  async (command, maintenance, whenDeleted, isReplaced) => {
    const spec = {
      template: { spec: { containers: [{ command: [command], env: [] }] } },
      volumeClaimTemplates: [{ metadata: { name: "data" } }],
      persistentVolumeClaimRetentionPolicy: { whenDeleted },
    };
    await using api = await startKubernetesApi({ variables: [], spec });
    const connected = ["--dry-run=server", "--disable-openapi-validation", `--kubeconfig=${api.kubeconfig}`];
    const { code, stdout, stderr } = await template(...connected, "--is-upgrade", `--set=maintenance=${maintenance}`);
    expect([code, stdout.includes("helm.sh/hook: pre-upgrade")], stderr).toEqual([0, isReplaced]);
  },
);

test("only members may reach the peer port", async () => {
  const { NetworkPolicy, StatefulSet } = await render("--set=networkPolicy.clientsFrom[0].podSelector.matchLabels.a=b");
  expect(NetworkPolicy.spec.podSelector).toEqual(StatefulSet.spec.selector);
  expect(NetworkPolicy.spec.ingress).toEqual([
    { from: [{ podSelector: StatefulSet.spec.selector }] },
    { ports: [{ port: 2379, protocol: "TCP" }], from: [{ podSelector: { matchLabels: { a: "b" } } }] },
    { ports: [{ port: 2381, protocol: "TCP" }] },
  ]);
});

test("the pods mount the certificate of cert-manager, or the user's token", async () => {
  const { Certificate, StatefulSet } = await render("--set", EVERYTHING);
  expect(Certificate.spec.dnsNames).toContain("*.db-quorate-headless.shop.svc.cluster.local");
  const secret = "spec.template.spec.volumes.0.projected.sources.0.secret.name";
  expect(StatefulSet).toHaveProperty(secret, Certificate.spec.secretName);
  const withToken = await render("--set=joinToken.existingSecret=mine");
  expect(withToken.StatefulSet).toHaveProperty(secret, "mine");
  expect(withToken).not.toHaveProperty("Secret");
});

test("the alerts are those of monitoring/, for the job of this release", async () => {
  const { PrometheusRule, ServiceMonitor, Service } = await render("--set", EVERYTHING);
  expect(PrometheusRule.spec).toEqual(
    parse(read("monitoring/alerts.yml").replaceAll('job="quorate"', 'job="shop/db-quorate"')),
  );
  expect(ServiceMonitor.spec.endpoints[0].relabelings[0]).toMatchObject({ replacement: "shop/db-quorate" });
  expect(Service.metadata.labels).toMatchObject(ServiceMonitor.spec.selector.matchLabels);
});

test("values for scheduling and storage reach the StatefulSet", async () => {
  const { StatefulSet } = await render(
    "--set=spreadOverNodes=required,priorityClassName=high,tolerations[0].key=db,image.tag=7,persistence.storageClass=-",
  );
  expect(StatefulSet.spec.volumeClaimTemplates[0].spec.storageClassName).toBe("");
  expect(StatefulSet.spec.template.spec).toMatchObject({
    affinity: {
      podAntiAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: [{ labelSelector: StatefulSet.spec.selector }],
      },
    },
    priorityClassName: "high",
    tolerations: [{ key: "db" }],
    containers: [{ image: "image:7" }],
  });
});

test.each([
  ["null", 600, "575s"],
  ["45", 45, "20s"],
])("with a grace period of %s, a member ends its wait before it is killed", async (value, seconds, wait) => {
  const { spec } = (await render(`--set=terminationGracePeriodSeconds=${value}`)).StatefulSet.spec.template;
  expect(spec.terminationGracePeriodSeconds).toBe(seconds);
  expect(spec.containers[0].env).toContainEqual({ name: "ETCD_STOP_WAIT", value: wait });
});

test("a change of memory restarts the container, if Kubernetes can resize pods", async () => {
  const policyIn = async (version: string) =>
    (await render(`--kube-version=${version}`)).StatefulSet.spec.template.spec.containers[0].resizePolicy;
  expect(await policyIn("1.33.0-gke.1")).toContainEqual({ resourceName: "memory", restartPolicy: "RestartContainer" });
  expect(await policyIn("1.32.0")).toBeUndefined();
});

const objectsIn = (manifests: string) => parseAllDocuments(manifests).map((each) => each.toJS());

test("common labels and annotations reach all objects, but nothing that is immutable", async () => {
  const common = "commonLabels.team=a,commonLabels.tier=b,commonAnnotations.owner=c,commonAnnotations.note=d";
  const own = "podLabels.tier=pod,serviceMonitor.labels.tier=monitor,service.annotations.note=service";
  const objects = objectsIn((await template(`--set=${EVERYTHING},${common},${own}`)).stdout);
  expect(objects).toHaveLength(8);
  for (const { kind, metadata, spec } of objects) {
    expect(metadata.labels).toMatchObject({ team: "a", tier: /Monitor|Rule/.test(kind) ? "monitor" : "b" });
    expect(metadata.annotations).toEqual({ owner: "c", note: spec.type === "ClusterIP" ? "service" : "d" });
    expect(JSON.stringify([spec.selector, spec.podSelector, spec.volumeClaimTemplates])).not.toMatch(/team|owner/);
  }
  const { spec } = objects.find(({ kind }) => kind === "StatefulSet");
  expect(spec.selector.matchLabels).toEqual({
    "app.kubernetes.io/name": "quorate",
    "app.kubernetes.io/instance": "db",
  });
  expect(spec.template.metadata).toEqual({ labels: { ...spec.selector.matchLabels, team: "a", tier: "pod" } });
});

test("claims take annotations, and a probe keeps the timings that are not set", async () => {
  const { spec } = (
    await render(
      "--set=persistence.annotations.a=b,readinessProbe.initialDelaySeconds=5,readinessProbe.periodSeconds=7,livenessProbe=null",
    )
  ).StatefulSet;
  expect(spec.volumeClaimTemplates[0].metadata).toEqual({ name: "data", annotations: { a: "b" } });
  expect(spec.template.spec.containers[0]).toMatchObject({
    livenessProbe: { periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6 },
    readinessProbe: { initialDelaySeconds: 5, periodSeconds: 7, timeoutSeconds: 3, failureThreshold: 3 },
  });
});

test("an upgrade refuses a change of the selector or of the claims' annotations", async () => {
  const spec = {
    selector: { matchLabels: { "app.kubernetes.io/name": "locks" } },
    volumeClaimTemplates: [{ metadata: { name: "data", annotations: { a: "b" } } }],
  };
  await using api = await startKubernetesApi({ variables: [], spec });
  const connected = ["--dry-run=server", "--disable-openapi-validation", `--kubeconfig=${api.kubeconfig}`];
  const upgrade = (values: string) => template(...connected, "--is-upgrade", `--set=${values}`);
  expect(await upgrade("selectorName=locks,persistence.annotations.a=b")).toMatchObject({ code: 0 });
  expect((await upgrade("persistence.annotations.a=b")).stderr).toContain("Set selectorName to locks");
  expect((await upgrade("selectorName=locks,persistence.annotations.c=d")).stderr).toContain("Remove c from them");
}, 120_000);

test("two aliases in one release need a selectorName each, and then select only their own pods", async () => {
  const parent = mkdtempSync(join(tmpdir(), "quorate-parent-chart-"));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  cpSync(join(root, CHART), join(parent, "charts", "quorate"), { recursive: true });
  const aliases = ["config", "locks"];
  const dependencies = aliases.map((alias) => ({ name: "quorate", version: ">=0.0.0-0", alias }));
  writeFileSync(
    join(parent, "Chart.yaml"),
    JSON.stringify({ apiVersion: "v2", name: "shop", version: "1.0.0", dependencies }),
  );
  const images = aliases.map((alias) => `${alias}.image.repository=image,${alias}.insecure=true`).join();
  const renderWith = (values: string) =>
    helm("template", "shop", parent, `--set=${images},locks.fullnameOverride=locks${values}`);
  expect(await renderWith("")).toMatchObject({ code: 1, stderr: expect.stringContaining("set locks.selectorName") });
  const objects = objectsIn((await renderWith(",locks.selectorName=locks")).stdout);
  expect(objects).toHaveLength(12);
  for (const object of objects) {
    // The alias without a name of its own keeps the default selector.
    const expected = object.metadata.name.startsWith("locks") ? "locks" : "quorate";
    expect(new Set(JSON.stringify(object).match(/(?<="app.kubernetes.io\/name":")\w+/g))).toEqual(new Set([expected]));
  }
});

const OPENSHIFT = "--api-versions=security.openshift.io/v1";
const IDS = { runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 };

test.each([
  [[], IDS],
  [[OPENSHIFT], {}],
  [[OPENSHIFT, "--set=podSecurityContext.runAsUser=1000680000"], { runAsUser: 1000680000 }],
  [[OPENSHIFT, "--set=keepIdsOnOpenShift=true"], IDS],
])("with %j, the pods have the ids %j", async (words, ids) => {
  expect((await render(...words)).StatefulSet.spec.template.spec.securityContext).toEqual({
    ...{ runAsNonRoot: true, fsGroupChangePolicy: "OnRootMismatch", seccompProfile: { type: "RuntimeDefault" } },
    ...ids,
  });
});

test.each([
  ["terminationGracePeriodSeconds=30", "terminationGracePeriodSeconds"],
  ["image.repository=", "image.repository is missing"],
  ["archive.url=s3://b,archive.readOnly=true,archive.restore=false", "archive.readOnly needs"],
  ["maintenance=true,persistence.enabled=false", "maintenance needs persistence.enabled"],
  ["replicaCount=0", "replicaCount"],
  ["replicas=3", "replicas"],
  ["persistence.size=8GB", "size"],
  ["settings.data-dir=/tmp", "data-dir"],
  ["settings.join=x", "remove settings.join"],
  ["settings.force-new-cluster=true", "remove settings.force-new-cluster"],
  ["settings.quota=1", "settings.quota is no flag"],
  ["tls.clientCertAuth=true", "tls.clientCertAuth needs"],
  ["tls.existingSecret=a,tls.certManager.issuerRef.name=b", "not both"],
  ["tls.existingSecret=a,joinToken.existingSecret=b", "remove joinToken.existingSecret"],
  ["commonLabels.helm\\.sh/chart=x", "remove helm.sh/chart from commonLabels"],
  ["livenessProbe.successThreshold=2", "successThreshold"],
  ["readinessProbe.periodSeconds=0", "periodSeconds"],
  ["service.headlessName=db-quorate", "set another service.name"],
])("%s is refused", async (values, message) => {
  expect(await template("--set", values)).toMatchObject({ code: 1, stderr: expect.stringContaining(message) });
});

const FOR_CLIENTS = "for clients, set auth.existingSecret or tls.clientCertAuth";
const FOR_PEERS = "for peers, set tls.existingSecret or tls.certManager.issuerRef";

test.each([
  ["replicaCount=3", `${FOR_CLIENTS}; ${FOR_PEERS}`],
  ["auth.existingSecret=root,joinToken.existingSecret=token", FOR_PEERS],
  ["tls.existingSecret=tls", FOR_CLIENTS],
])("an open cluster is refused, and the error shows both ways: %s", async (values, remedy) => {
  const words = ["template", "db", CHART, `--set=image.repository=image,${values}`];
  const { code, stderr } = await run("helm", words, { cwd: root });
  expect(code).toBe(1);
  expect(stderr).toContain(`Either protect it: ${remedy} (`);
  expect(stderr).toContain("--set insecure=true");
});

test("the refusal of an open release does not advise a secret, which would enable nothing", async () => {
  const { code, stderr } = await template("--is-upgrade", "--set=insecure=false");
  expect(code).toBe(1);
  expect(stderr).toContain("auth.existingSecret enables no authentication in an existing cluster");
});

test.each([
  "tls.existingSecret=tls,auth.existingSecret=root",
  "tls.certManager.issuerRef.name=ca,tls.clientCertAuth=true",
])("a protected cluster needs no consent: %s", async (values) => {
  expect(await render(`--set=insecure=false,${values}`)).toEqual(await render(`--set=${values}`));
});

test("each pod starts with its own priority", async () => {
  const { StatefulSet } = await render("--set-json=leaderPriorities=[2,0]");
  const [shell, flag, script] = StatefulSet.spec.template.spec.containers[0].command;
  const printing = script.replace("exec quorate", "printenv ETCD_LEADER_PRIORITY");
  const priorityOf = async (pod: string) => (await run(shell, [flag, `POD_NAME=${pod}\n${printing}`])).stdout.trim();
  expect(await Promise.all(["db-1-0", "db-0-1", "db-10"].map(priorityOf))).toEqual(["2", "0", ""]);
});

const REPLICAS = "replicaOf={https://a0:2380,https://a1:2380},tls.existingSecret=tls";

test("a release of replicas joins the other release, and admits it", async () => {
  const values = `--set=${REPLICAS},tls.peerHostnames={a0},networkPolicy.peersFrom[0].ipBlock.cidr=10.0.0.0/16`;
  const variables = await environment(values);
  const parsed = parseConfig([], variables, () => "the content of a secret");
  assert(parsed.kind === "run");
  const initialMembers = ["https://a0:2380", "https://a1:2380"];
  expect(parsed.config.join).toMatchObject({
    founders: initialMembers,
    asReplica: true,
    size: undefined,
    stopWaitMs: 575_000,
  });
  expect(variables["ETCD_PEER_CERT_ALLOWED_HOSTNAME"]).toMatch(/^db-quorate-0\..*,a0$/);
  expect((await render(values)).NetworkPolicy.spec.ingress).toContainEqual({
    ports: [{ port: 2380, protocol: "TCP" }],
    from: [{ ipBlock: { cidr: "10.0.0.0/16" } }],
  });
});

test.each([
  ["settings.replica=true", "a release of their own"],
  ["replicaOf={https://a0:2380}", "give TLS to both"],
  ["replicaOf={http://a0:2380}", "needs joinToken.existingSecret"],
  [REPLICAS, "needs tls.peerHostnames"],
  [`${REPLICAS},tls.peerHostnames={a0}`, "needs networkPolicy.peersFrom"],
])("replicas that could not join are refused: %s", async (values, reason) => {
  expect(await template("--set", values)).toMatchObject({ code: 1, stderr: expect.stringContaining(reason) });
});
