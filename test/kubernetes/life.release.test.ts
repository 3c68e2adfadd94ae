/** One release with TLS and users, under a checked load. Each test continues with the cluster of the previous one. */
import { describe, expect, test } from "vitest";
import { block, testThatBlocksRan } from "../manual/blocks.ts";
import { Namespace, STEP_MS } from "./namespace.ts";
import { Release, UPGRADE } from "./release.ts";

describe("a release of the chart", { timeout: STEP_MS }, () => {
  const space = new Namespace("restricted");
  const host = new Namespace("privileged");
  const release = new Release(space, "https");
  const step = (what: string, size: number, script: string) => release.step(what, size, () => space.sh(script));
  const field = (object: string, path: string) => space.sh(`kubectl get ${object} --output 'jsonpath={${path}}'`);
  const isWaiting = (pod: string) => space.until(`kubectl logs ${pod} | grep 'cannot join yet'`);

  test("is installed, and serves only its users", async () => {
    await release.step("install", 3, () => space.type(block("kubectl create secret generic quorate-tls")));
    const anonymous = await space.try("kubectl exec quorate-0 -- env -u ETCDCTL_USER quorate get k");
    expect(anonymous.stderr).toContain("user name is empty");
    await space.sh(`q() { kubectl exec quorate-0 -- quorate "$@"; }
      q doctor; q role add app; q role grant-permission app readwrite /app/ --prefix
      q user add app:secret; q user grant-role app app`);
    await release.startWriters({
      clients: { service: `https://quorate.${space.name}.svc:2379`, members: release.endpoints(3).join() },
      options: { user: { name: "app", password: "secret" }, tls: { ca: await space.sh("cat certs/pods/ca.crt") } },
    });
  });

  test("is updated and rolled back", async () => {
    const retention = () => space.sh("kubectl exec quorate-0 -- printenv ETCD_AUTO_COMPACTION_RETENTION");
    await step("rolling update", 3, `${UPGRADE} --set settings.auto-compaction-retention=2h`);
    expect(await retention()).toBe("2h");
    await step("rollback", 3, "helm rollback quorate");
    expect(await retention()).toBe("1h");
  });

  // Deleting a pod always sends SIGTERM first, and only a process outside a container can kill its process 1.
  test("survives SIGKILL for the leader", async () => {
    const status = await space.sh("kubectl exec quorate-0 -- quorate endpoint status");
    const pod = `pod/${/\/\/(quorate-\d).*, true, /.exec(status)?.[1]}`;
    const id = (await field(pod, ".status.containerStatuses[0].containerID")).split("//")[1];
    expect(id).toMatch(/^[0-9a-f]{64}$/);
    await host.startPod("killer", {}, { hostPID: true, nodeName: await field(pod, ".spec.nodeName") });
    await release.step("leader killed", 3, async () => {
      await host.sh(`kubectl exec killer -- sh -c 'kill -KILL $(grep -ls ${id} /proc/[0-9]*/cgroup | cut -d/ -f3)'`);
      await space.sh(`kubectl wait ${pod} --timeout 4m --for 'jsonpath={.status.containerStatuses[0].restartCount}=1'`);
    });
    // The kubelet does not always keep the state of the former container, but it keeps the count.
    expect(await field(pod, ".status.containerStatuses[0].restartCount")).toBe("1");
    expect(["137", ""]).toContain(await field(pod, ".status.containerStatuses[0].lastState.terminated.exitCode"));
  });

  test("heals a lost volume", async () => {
    const before = await field("pvc/data-quorate-0", ".spec.volumeName");
    await release.step("volume lost", 3, () => space.type(block("kubectl delete pvc/data-quorate-0 pod/quorate-0")));
    expect(await field("pvc/data-quorate-0", ".spec.volumeName")).not.toBe(before);
  });

  test("returns after all pods were deleted", async () => {
    await release.step("all pods deleted", 3, () => space.replace("pod/quorate-{0,1,2}"));
    // Without their grace period, the members cannot stop in turn.
    await release.step("all pods deleted at once", 3, () => space.replace("pod/quorate-{0,1,2}", "--grace-period 1"));
  });

  test("grows, shrinks, and grows with the old volumes", async () => {
    await release.step("3 to 5", 5, () => space.type(block("--set replicaCount=5")));
    const volumes = await field("pvc", "..volumeName");
    await step("5 to 3", 3, `${UPGRADE} --set replicaCount=3`);
    await step("3 to 5 with the old volumes", 5, `${UPGRADE} --set replicaCount=5`);
    expect(await field("pvc", "..volumeName")).toBe(volumes);
    await step("5 to 3 again", 3, `${UPGRADE} --set replicaCount=3`);
  });

  test.each([
    ["replicaCount=1", "replicaCount 1 is no majority of the present 3 members"],
    ["tls.existingSecret=", "other pods could read and change all data"],
    ["tls.existingSecret=,insecure=true", "would turn TLS on or off"],
  ])("refuses an upgrade to %s", async (value, message) => {
    const before = await field("statefulset/quorate", ".metadata.generation");
    expect((await space.try(`${UPGRADE} --set ${value}`)).stderr).toContain(message);
    expect(await field("statefulset/quorate", ".metadata.generation")).toBe(before);
  });

  test("is rolled back from 3 to 1 whose first pod came too late", async () => {
    const shrink = `${UPGRADE} --set replicaCount=1,allowRiskyShrink=true`;
    await space.holding("pod/quorate-0", () =>
      space.sh(`${shrink}; kubectl wait --for delete pod/quorate-{1,2} --timeout 4m`),
    );
    await space.until("kubectl exec quorate-0 -- printenv ETCD_CLUSTER_SIZE | grep -x 1");
    expect((await space.try("kubectl exec quorate-0 -- quorate put k v")).code).not.toBe(0);
    await step("rollback of a failed 3 to 1", 3, "helm rollback quorate");
  });

  test("shrinks from 3 to 1 if that is allowed", async () => {
    await step("3 to 1", 1, `${UPGRADE} --set replicaCount=1,allowRiskyShrink=true`);
  });

  test("grows from 1 to 3 while the first pod is down, and bootstraps no second cluster", async () => {
    await space.holding("pod/quorate-0", async () => {
      await space.sh("kubectl delete pvc data-quorate-{1,2,3,4}; kubectl delete pod quorate-0 --wait=false");
      await space.until("kubectl get pod quorate-0 --output 'jsonpath={.status.phase}' | grep -E 'Succeeded|Failed'");
      await space.sh(`${UPGRADE} --set replicaCount=3`);
      await expectNoService("quorate-1", "quorate-2");
    });
    await step("1 to 3 with the first pod down", 3, "true");
  });

  test("serves no empty store when two volumes are lost, and continues with one command", async () => {
    await space.replace("pvc/data-quorate-{0,1} pod/quorate-{0,1}", "--grace-period 1");
    await expectNoService("quorate-0", "quorate-1");
    await release.step("two volumes lost", 3, () =>
      space.type(block("kubectl exec quorate-0 -- quorate force-new-cluster")),
    );
    await space.sh("kubectl exec quorate-1 -- quorate endpoint health");
  });

  test("is restored from a backup, with its users", async () => {
    await space.sh("kubectl delete pod writers");
    const keys = () => space.sh("kubectl exec quorate-2 -- quorate get --user app:secret --prefix /app/ | cksum");
    const before = await keys();
    await space.type(block("kubectl cp quorate-0:"));
    await space.sh("kubectl exec quorate-0 -- quorate put /app/later v");
    await new Release(space, "https").step("restore", 3, () => space.type(block("kubectl cp backup.db")));
    expect(await keys()).toBe(before);
    for (const n of [0, 1, 2])
      await space.sh(`kubectl exec quorate-${n} -- sh -c 'ls /data/quorate/before-restore-*/member'`);
  });

  /** Checks that these pods run, but serve not even a read that needs no leader. */
  async function expectNoService(...pods: string[]): Promise<void> {
    for (const pod of pods) await isWaiting(pod);
    for (const pod of pods) {
      const read = await space.try(
        `kubectl exec ${pod} -- quorate --endpoints https://localhost:2379 get k --consistency s`,
      );
      expect(read.code).not.toBe(0);
      expect(await field(`pod/${pod}`, ".status.containerStatuses[0].ready")).toBe("false");
    }
  }
});

testThatBlocksRan(import.meta.url);
