/** The other ways to a running release: with the defaults, from rendered manifests, and from etcd. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { block, testThatBlocksRan } from "../manual/blocks.ts";
import { TOOLS_IMAGE } from "./images.ts";
import { Namespace, STEP_MS } from "./namespace.ts";
import { Release } from "./release.ts";

describe("a release with the defaults", { timeout: STEP_MS }, () => {
  const space = new Namespace("restricted");
  const release = new Release(space, "http");

  test("needs only the image, and the consent to an open cluster", async () => {
    await release.step("install with the defaults", 3, () => space.type(block("-- quorate put greeting")));
  });

  test("lets a drain take one member at a time", async () => {
    await space.sh("kubectl wait pdb/quorate --for 'jsonpath={.status.disruptionsAllowed}=1' --timeout 4m");
  });
});

describe("rendered manifests, with client certificates and without volumes", { timeout: STEP_MS }, () => {
  const space = new Namespace("restricted");
  const apply = `helm template quorate packaging/helm/quorate --set image.repository=$IMAGE,persistence.enabled=false \\
    --set tls.existingSecret=tls,tls.clientCertAuth=true,tls.clientCaKey=trusted-ca.crt | kubectl apply --filename -`;

  test("make a cluster that refuses a client without a certificate", async () => {
    await space.sh(`quorate certs "pods=*.quorate-headless.$NAMESPACE.svc.cluster.local"
      kubectl create secret generic tls --from-file certs/pods`);
    await new Release(space, "https").step("kubectl apply", 3, () => space.sh(apply));
    const refused = await space.try("kubectl exec quorate-0 -- env -u ETCDCTL_CERT -u ETCDCTL_KEY quorate get k");
    expect(refused.stderr).toContain("certificate");
  });

  test("change nothing when they are applied again", async () => {
    await space.sh(apply.replace("kubectl apply", "kubectl diff"));
  });
});

describe("a release with an archive", { timeout: STEP_MS }, () => {
  const space = new Namespace("restricted");
  const release = new Release(space, "https");

  test("is back without a command after all volumes were deleted", async () => {
    const env = {
      MINIO_ROOT_USER: "quorate-test",
      MINIO_ROOT_PASSWORD: "a-secret-of-this-test",
      MINIO_UPDATE: "off",
      HOME: "/tmp",
    };
    await space.startPod("minio", {
      command: ["sh", "-c", "mkdir -p /tmp/data/backups && exec /minio server /tmp/data"],
      env: Object.entries(env).map(([name, value]) => ({ name, value })),
      readinessProbe: { httpGet: { path: "/minio/health/ready", port: 9000 }, periodSeconds: 1 },
    });
    const address = await space.sh("kubectl get pod minio --output 'jsonpath={.status.podIP}'");
    space.write(
      "s3.env",
      `AWS_ENDPOINT_URL=http://${address}:9000\nAWS_ACCESS_KEY_ID=${env.MINIO_ROOT_USER}\nAWS_SECRET_ACCESS_KEY=${env.MINIO_ROOT_PASSWORD}\n`,
    );
    await space.sh(`quorate certs "pods=*.quorate-headless.$NAMESPACE.svc.cluster.local"
      kubectl create secret generic quorate-tls --from-file certs/pods
      kubectl create secret generic quorate-root --from-literal password=a-password-of-this-test`);
    await release.step("install with an archive", 3, () => space.type(block("--from-env-file")));
    await space.sh("kubectl exec quorate-0 -- quorate put greeting hello");
    await space.until("kubectl exec quorate-0 -- quorate archive list s3://backups/prod | grep 'to revision 2 '");
    await release.step("all volumes lost", 3, () =>
      space.replace("pvc/data-quorate-{0,1,2} pod/quorate-{0,1,2}", "--grace-period 1"),
    );
    expect(await space.sh("kubectl exec quorate-2 -- quorate get greeting --print-value-only")).toBe("hello");
    await space.sh("kubectl logs quorate-0 | grep 'restored the archive'");
  });
});

describe("a StatefulSet of etcd", { timeout: STEP_MS }, () => {
  const space = new Namespace("privileged");
  const release = new Release(space, "http", "etcd", "etcd");

  test("is adopted under load, and then heals a lost volume", async () => {
    space.write(
      "old.yaml",
      readFileSync(new URL("etcd.yaml", import.meta.url), "utf8").replace("TOOLS_IMAGE", TOOLS_IMAGE),
    );
    await space.sh("kubectl create --filename old.yaml; kubectl rollout status statefulset/etcd --timeout 4m");
    await release.startWriters({ clients: { members: release.endpoints(3).join() }, options: {} });
    space.write("adopt.yaml", block("fullnameOverride: etcd", "yaml"));
    await release.step("etcd adopted", 3, () => space.type(block("--cascade=orphan")));
    await space.sh("for i in 0 1 2; do kubectl logs etcd-$i | grep 'adopted the data of an etcd'; done");
    await release.step("volume lost after the adoption", 3, () =>
      space.sh("kubectl delete pvc/etcd-data-etcd-0 pod/etcd-0"),
    );
  });
});

testThatBlocksRan(import.meta.url);
