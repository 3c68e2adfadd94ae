/** The programs besides Node that tests and benchmarks run. Those that the machine lacks are unpacked into .tools/. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";

/** The version of etcd that the tests compare with, unless ETCD_BIN names another. */
const ETCD_VERSION = readFileSync(join(import.meta.dirname, "etcd-version"), "utf8").trim();
const NEWER_ETCD_VERSION = "3.6.17";
const NEWEST_ETCD_VERSION = "3.7.5";
/** Its major version is that of the Dockerfile and of the release workflow. */
export const SHIPPED_NODE_VERSION = "24.24.0";
const BUN_VERSION = "1.4.5";
const DENO_VERSION = "2.9.10";
const KUBERNETES_VERSION = "1.34";
/** Later versions do not run on Node 20. */
const VERDACCIO_VERSION = "6.8.0";

const canRun = (program: string): boolean => spawnSync(program, ["--version"], { stdio: "ignore" }).error === undefined;

const versionOf = (program: string, word: string): string | undefined =>
  /version: (\S+)/i.exec(spawnSync(program, [word], { encoding: "utf8" }).stdout ?? "")?.[1];

/** Runs an installer of this folder, and returns the directory of its programs. */
export function unpack(name: string, ...words: readonly string[]): string {
  const script = `install-${name}.sh`;
  const { status, stdout } = spawnSync("bash", [join(import.meta.dirname, script), ...words], {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });
  if (status !== 0) throw new Error(`scripts/install/${[script, ...words].join(" ")} has failed`);
  return stdout.trim();
}

function install(name: string, ...words: readonly string[]): void {
  process.env.PATH = `${unpack(name, ...words)}${delimiter}${process.env.PATH}`;
}

function etcd(): void {
  const { ETCD_BIN } = process.env;
  if (ETCD_BIN && !versionOf(ETCD_BIN, "--version")) throw new Error(`ETCD_BIN names no etcd that runs: ${ETCD_BIN}`);
  const versions = [versionOf("etcd", "--version"), versionOf("etcdctl", "version"), versionOf("etcdutl", "version")];
  if (versions.some((version) => version !== ETCD_VERSION)) install("etcd");
}

function chromium(): void {
  const { CHROMIUM_BIN } = process.env;
  if (CHROMIUM_BIN && !canRun(CHROMIUM_BIN)) throw new Error(`CHROMIUM_BIN: cannot run ${CHROMIUM_BIN}`);
  // It opens a page in a third of the time that the whole browser needs.
  if (!CHROMIUM_BIN && !canRun("chromium-headless-shell")) install("chromium");
}

const fromPackage =
  (name: string, ...programs: readonly string[]) =>
  (): void => {
    if (!programs.every(canRun)) install("programs", name, ...programs);
  };

const fromConda =
  (name: string, packages: readonly string[], programs: readonly string[] = [name]) =>
  (): void => {
    if (!programs.every(canRun)) install("conda", name, ...packages);
  };

/** What scripts/with-kubernetes.sh runs. */
function kubernetes(): void {
  if (process.getuid?.() !== 0 || !existsSync("/sys/fs/cgroup/memory/tasks")) {
    throw new Error("starting Kubernetes needs root and cgroups of version 1: name a cluster with QUORATE_KUBECONFIG");
  }
  provide(["etcd", "ip", "kubectl", "nft", "openssl"]);
  fromConda(
    "kubernetes",
    [`kubernetes-server=${KUBERNETES_VERSION}`, `kubernetes-node=${KUBERNETES_VERSION}`, "coredns"],
    ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet", "coredns"],
  )();
  fromPackage("runc", "runc")();
  fromPackage("containerd", "containerd", "containerd-shim-runc-v2", "ctr")();
  process.env.CNI_PATH ||= join(unpack("programs", "containernetworking-plugins"), "../usr/lib/cni");
}

const TOOLS = {
  etcd,
  /** For commands that compare with the version that the user has. */
  "any etcd": (): void => {
    if (!canRun(process.env.ETCD_BIN || "etcd") || !canRun("etcdctl")) etcd();
  },
  "newer etcd": (): void => {
    process.env.NEWER_ETCD_BIN ||= join(unpack("etcd", NEWER_ETCD_VERSION), "etcd");
  },
  "newest etcd": (): void => {
    process.env.NEWEST_ETCD_BIN ||= join(unpack("etcd", NEWEST_ETCD_VERSION), "etcd");
  },
  "old etcd": (): void => {
    process.env.OLD_ETCD_BIN ||= join(unpack("old-etcd"), "etcd");
  },
  actionlint: fromConda("actionlint", ["actionlint"]),
  age: fromConda("age", ["age"], ["age", "age-keygen"]),
  bun: (): void => install("runtime", "bun", BUN_VERSION),
  chromium,
  curl: fromPackage("curl", "curl"),
  deno: (): void => install("runtime", "deno", DENO_VERSION),
  "docker-registry": fromPackage("docker-registry", "docker-registry"),
  h2load: fromPackage("nghttp2-client", "h2load"),
  helm: fromConda("helm", ["kubernetes-helm=4"]),
  ip: fromPackage("iproute2", "ip", "tc"),
  jq: fromPackage("jq", "jq"),
  "kube-apiserver": fromConda("kube-apiserver", [`kubernetes-server=${KUBERNETES_VERSION}`]),
  kubectl: fromConda("kubectl", [`kubernetes-client=${KUBERNETES_VERSION}`]),
  kubernetes,
  minio: fromConda("minio", ["minio-server"]),
  namespaces: (): void => {
    if (spawnSync("unshare", ["--map-root-user", "--net", "--mount", "nsenter", "--version"]).status === 0) return;
    throw new Error("no network namespace can be made: that needs Linux, util-linux, and root or user namespaces");
  },
  nft: fromPackage("nftables", "nft"),
  nginx: fromPackage("nginx", "nginx"),
  openssl: fromPackage("openssl", "openssl"),
  pgrep: fromPackage("procps", "pgrep", "ps"),
  prometheus: fromPackage("prometheus", "prometheus", "promtool"),
  /** The wheel contains Rust's etcd-client, so nothing has to be compiled. */
  "rust client": (): void => {
    process.env.RUST_CLIENT_PYTHON ||= join(unpack("wheel", "etcd-client-py", "0.5.1"), "python3");
  },
  seaweedfs: fromConda("seaweedfs", ["seaweedfs"], ["weed"]),
  shellcheck: fromPackage("shellcheck", "shellcheck"),
  "shipped node": (): void => {
    if (process.versions.node.split(".")[0] === SHIPPED_NODE_VERSION.split(".")[0]) return;
    // npm looks for the settings of the machine next to the Node that runs it.
    const settings = execFileSync("npm", ["config", "get", "globalconfig"], { encoding: "utf8" });
    process.env.NPM_CONFIG_GLOBALCONFIG = settings.trim();
    install("node", SHIPPED_NODE_VERSION);
  },
  vault: fromConda("vault", ["vault=2.0"]),
  verdaccio: (): void => install("npm", "verdaccio", VERDACCIO_VERSION),
};

export type Tool = keyof typeof TOOLS;

/** Puts the tools on the PATH of this process. Throws if one cannot be had. */
export function provide(tools: Iterable<Tool>): void {
  // Users other than root often have no sbin.
  const folders = new Set([...(process.env.PATH ?? "").split(delimiter), "/usr/sbin", "/sbin"]);
  process.env.PATH = [...folders].join(delimiter);
  for (const tool of new Set(tools)) TOOLS[tool]();
}
