/** Wrong values, and changes that bypass Helm or come at a bad time. Each test continues with the cluster of the previous one. */
import { describe, expect, test } from "vitest";
import { QUORATE_VERSION } from "../../src/platform/version.ts";
import type { Diagnosis } from "../../src/tools/doctor/diagnosis.ts";
import { block, testThatBlocksRan } from "../manual/blocks.ts";
import { root } from "../support/cluster.ts";
import { LAST_RELEASE } from "../support/released-version.ts";
import { Namespace, STEP_MS } from "./namespace.ts";
import { Release, UPGRADE } from "./release.ts";

describe("a release with a wrong TLS secret, a password from a file, and ids as on OpenShift", {
  timeout: STEP_MS,
}, () => {
  const space = new Namespace("restricted");
  const release = new Release(space, "https");
  const idsOf = (objects: string) => space.sh(`kubectl get ${objects} --output 'jsonpath={..metadata.uid}'`);

  test("is corrected by an upgrade, and keeps its claims", async () => {
    await space.sh(`quorate certs "right=*.quorate-headless.$NAMESPACE.svc.cluster.local" wrong=other.test
      for name in right wrong; do kubectl create secret generic $name --from-file certs/$name; done
      echo secret >password; kubectl create secret generic root --from-file password
      helm install quorate packaging/helm/quorate --set image.repository=$IMAGE,tls.existingSecret=wrong,auth.existingSecret=root \\
        --set=podSecurityContext.{runAsUser=1000680000,runAsGroup=0,fsGroup=1000680000}`);
    await space.until("for i in 0 1 2; do kubectl logs quorate-$i | grep certificate; done");
    const claims = await idsOf("pvc");
    await release.step("wrong secret corrected", 3, () => space.sh(`${UPGRADE} --set tls.existingSecret=right --wait`));
    expect(await idsOf("pvc")).toBe(claims);
    expect(await space.sh("kubectl exec quorate-0 -- quorate user list")).toBe("root");
  });

  test("keeps a pod that has served through an upgrade while no pod is ready", async () => {
    const before = await idsOf("statefulset/quorate pod/quorate-0");
    await space.holding("pod/quorate-{1,2}", async () => {
      await space.sh(`kubectl delete pod quorate-{1,2} --grace-period 1 --wait=false
        kubectl wait statefulset/quorate --for 'jsonpath={.status.availableReplicas}=0' --timeout 4m
        ${UPGRADE} --set settings.log-level=info`);
      expect(await idsOf("statefulset/quorate pod/quorate-0")).toBe(before);
    });
  });
});

describe("a release of the last released chart", { timeout: STEP_MS }, () => {
  const space = new Namespace("restricted");
  const release = new Release(space, "http");

  test("is upgraded to this chart with its old values", async () => {
    await space.sh(`mkdir released; git -C '${root}' archive ${LAST_RELEASE}:packaging/helm/quorate | tar -x -C released
      helm install quorate ./released --set image.repository=$IMAGE,image.tag=${QUORATE_VERSION},replicaCount=5,insecure=true --wait`);
    await space.sh("kubectl exec quorate-0 -- quorate put greeting hello");
    await release.step("upgrade of the chart", 5, () => space.sh(UPGRADE));
    expect(await space.sh("kubectl exec quorate-4 -- quorate get greeting --print-value-only")).toBe("hello");
  });

  test("is repaired after kubectl scale as the doctor says", async () => {
    await space.sh(
      "kubectl scale statefulset quorate --replicas 3; kubectl wait --for delete pod/quorate-{3,4} --timeout 4m",
    );
    await space.until("kubectl exec quorate-0 -- quorate doctor -w json >found || true; grep 'scaled to 3' found");
    const { problems }: Diagnosis = JSON.parse(await space.sh("cat found"));
    const repair = block("kubectl scale statefulset");
    const command = repair.split("\n")[0]?.replace("$NAMESPACE", space.name);
    expect(problems[0]).toMatchObject({ kind: "scaled-down", command });
    expect((await space.try(`${UPGRADE} --set replicaCount=3`)).stderr).toContain(command);
    await release.step("5 to 3 after kubectl scale", 3, () => space.type(repair));
  });

  test("keeps its majority in an update while the first pod is down", async () => {
    await release.step("update with the first pod down", 3, () =>
      space.holding("pod/quorate-0", async () => {
        await space.sh("kubectl delete pod quorate-0 --wait=false");
        await space.until("kubectl get pod quorate-0 --output 'jsonpath={.status.phase}' | grep -E 'Succeeded|Failed'");
        await space.sh(`${UPGRADE} --set settings.log-level=info`);
        await space.until("kubectl logs quorate-2 | grep 'waiting until the others can do without this member'");
        // Without --stop-wait, the member would stop after 20 s, and this command with it.
        await space.sh("kubectl exec quorate-2 -- sh -ec 'for i in $(seq 10); do sleep 3; quorate put k v; done'");
      }),
    );
  });

  test("gives a member the budget of a pod that is resized in place", async () => {
    const containers = [{ name: "quorate", resources: { limits: { memory: "512Mi" } } }];
    await release.step("memory resized", 3, async () => {
      await space.sh(
        `kubectl patch pod quorate-1 --subresource resize --patch '${JSON.stringify({ spec: { containers } })}'`,
      );
      await space.until(`kubectl get --raw /api/v1/namespaces/$NAMESPACE/pods/quorate-1:2381/proxy/metrics |
        awk '$1 == "quorate_memory_limit_bytes" { print $2 / 2^20 }' | grep -x 512`);
    });
  });
});

testThatBlocksRan(import.meta.url);
