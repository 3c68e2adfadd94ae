import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, afterEach, beforeAll } from "vitest";
import { runRecorded } from "../manual/blocks.ts";
import { root } from "../support/cluster.ts";
import { type CommandResult, run } from "../support/etcdctl.ts";
import { until } from "../support/until.ts";
import { REPOSITORY, TOOLS_IMAGE } from "./images.ts";

export const STEP_MS = 900_000;
const WAIT_MS = 240_000;

/** A namespace of Kubernetes for the tests of one `describe`, and a folder in which they run commands for it. */
export class Namespace {
  readonly name = `quorate-test-${randomBytes(3).toString("hex")}`;
  #folder = "";

  /** `level` is the pod security level that Kubernetes enforces. */
  constructor(level: "restricted" | "privileged") {
    beforeAll(async () => {
      const kubeconfig = process.env.QUORATE_KUBECONFIG;
      if (!kubeconfig) throw new Error("QUORATE_KUBECONFIG is not set: use node scripts/test/kubernetes.mjs");
      this.#folder = mkdtempSync(join(tmpdir(), "quorate-kubernetes-"));
      symlinkSync(join(root, "packaging"), join(this.#folder, "packaging"));
      await this.sh(`umask 077
        kubectl --kubeconfig '${resolve(kubeconfig)}' config view --minify --flatten >kubeconfig
        kubectl config set-context --current --namespace $NAMESPACE
        kubectl create namespace $NAMESPACE
        kubectl label namespace $NAMESPACE pod-security.kubernetes.io/enforce=${level}`);
      await this.until("kubectl get serviceaccount default");
    }, STEP_MS);
    afterEach(async ({ task }) => {
      if (task.result?.state !== "fail") return;
      const { stdout, stderr } = await this.try(`kubectl get pods,pvc; kubectl events | tail -n 20
        kubectl logs --selector statefulset.kubernetes.io/pod-name --prefix --tail 60 --ignore-errors`);
      console.log(stdout, stderr);
    });
    afterAll(async () => {
      if (this.#folder === "") return;
      await this.sh("kubectl delete namespace $NAMESPACE --wait=false").finally(() =>
        rmSync(this.#folder, { recursive: true }),
      );
    });
  }

  try(script: string): Promise<CommandResult> {
    const env = {
      KUBECONFIG: join(this.#folder, "kubeconfig"),
      NAMESPACE: this.name,
      HELM_NAMESPACE: this.name,
      IMAGE: REPOSITORY,
      PATH: `${join(root, "bin")}${delimiter}${process.env.PATH}`,
    };
    return run("bash", ["-euo", "pipefail", "-c", script], { cwd: this.#folder, env, timeoutMs: STEP_MS });
  }

  /** Returns the output of a script. Rejects if it fails. */
  async sh(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.try(script);
    if (code !== 0) throw new Error(`${script}\n${stdout}${stderr}`);
    return stdout.trim();
  }

  /** Runs a block of the manual. */
  type(block: string): Promise<string> {
    return runRecorded(block, (text) => this.sh(text));
  }

  /** Repeats a script until it succeeds. Each attempt starts processes, so there is one a second. */
  until(script: string): Promise<void> {
    return until(script, async () => (await this.try(script)).code === 0 || sleep(1_000, false), WAIT_MS);
  }

  /** Deletes objects that a StatefulSet creates again. kubectl's own wait can mistake the new object for the old one, and never end. */
  async replace(objects: string, flags = ""): Promise<void> {
    const ids = await this.sh(`kubectl get ${objects} --output 'jsonpath={..metadata.uid}'`);
    await this.sh(`kubectl delete --wait=false ${flags} ${objects}`);
    await this.until(`
      kubectl get --ignore-not-found ${objects} --output 'jsonpath={..metadata.uid}' >ids
      ! grep -E '${ids.replaceAll(" ", "|")}' ids`);
  }

  /** Runs `act` while a finalizer keeps Kubernetes from replacing these pods. */
  async holding(pods: string, act: () => Promise<unknown>): Promise<void> {
    const set = (finalizers: string[] | null) =>
      this.sh(`kubectl patch ${pods} --patch '${JSON.stringify({ metadata: { finalizers } })}'`);
    await set(["quorate.test/hold"]);
    await act().finally(() => set(null));
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.#folder, file), text);
  }

  /** Starts a pod of the image with the tools, as the members' user, and waits until it is ready. */
  async startPod(name: string, container: object, pod: object = {}): Promise<void> {
    const securityContext = {
      runAsUser: 1000,
      runAsNonRoot: true,
      allowPrivilegeEscalation: false,
      capabilities: { drop: ["ALL"] },
      seccompProfile: { type: "RuntimeDefault" },
    };
    const containers = [{ name, image: TOOLS_IMAGE, securityContext, ...container }];
    const spec = { containers, restartPolicy: "Never", terminationGracePeriodSeconds: 1, ...pod };
    this.write("pod.json", JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name }, spec }));
    await this.sh(`kubectl create --filename pod.json; kubectl wait --for condition=Ready pod/${name} --timeout 4m`);
  }
}
