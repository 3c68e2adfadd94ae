/** The table of all tests: the tier, files, tools and cores of each suite. CONTRIBUTING.md says what each tier protects. */
import type { Tool } from "../install/tools.ts";

/** The suites of the tier "extra" run only when they are named. */
export type Tier = "quick" | "ci" | "all" | "release" | "soak" | "extra";

export interface Suite {
  readonly tier: Tier;
  /** Paths below test/, without `.test.ts`. A star stands for any text without a dot. No file is in two suites. */
  readonly files?: readonly string[];
  /** The suite also has the files of this pattern that no other suite names. */
  readonly rest?: string;
  /** Replaces vitest. FILES, CORES and MINUTES stand for those of the suite, and SCRIPTS for all shell scripts. */
  readonly command?: string;
  /** A file gets a slow tool of this list only if its code names the tool (file-tools.ts). */
  readonly tools?: readonly Tool[];
  /** How many cores the command, or each file, keeps busy. All files of a suite share one vitest. */
  readonly cores: number;
  /** Its files use the Node at hand. Other suites outside of `npm test` use the Node that ships. */
  readonly isUnit?: boolean;
  /** Its files only compute, and no result depends on a real clock. They get the time in which the following suites wait. */
  readonly isBackground?: boolean;
  /** Its part of `npm run soak -- --minutes N`. */
  readonly share?: number;
}

/** Nothing else runs meanwhile. */
export const ALL_CORES = Number.POSITIVE_INFINITY;

const CLUSTER: readonly Tool[] = ["etcd", "curl", "ip", "jq", "openssl", "pgrep"];
const NETWORK: readonly Tool[] = ["ip", "nft", "namespaces"];
const IN_DOCKER = "scripts/with-engine.sh node scripts/test/test-docker.mjs FILES";

export const SUITES: Readonly<Record<string, Suite>> = {
  // It runs beside the unit tests.
  static: { tier: "quick", command: "npm run check", cores: 0 },
  unit: { tier: "quick", rest: "*", cores: 1, isUnit: true },

  tools: {
    tier: "ci",
    files: [
      "{chaos,embed,explore,oracle,patroni,scripts}/*",
      "simulator/*/*",
      // Each of these takes more than three seconds of CPU time. `npm test` has the rest of their folders.
      "client/{balancer,credentials,empty-variables,expiry,fake-timers,known-options,mistakes,opening-limit}",
      "client/{other-context,recipes/recipes,request-queue,traces}",
      "e2e/docs/tutorial",
      "platform/logging/log-pino",
      "raft/{hostile,random}",
      "server/archive/{held-pruning,stores,trusted-cas,which-timeline-to-continue}",
      "server/client-port/rpc/{conformance,http2/limits}",
      "server/config/etcd-flags",
      "server/datadir/{etcd/adoption,etcd/return-to-etcd,files/damaged-data,files/install}",
      "server/member/{failed-start,leases/lease-memory,member,replicas,timeline/branches}",
      "server/peer/{snapshot,tls,transport}",
      "server/recovery/{force/force-new-cluster,heal/rebuild,restore/salvage}",
      "server/replication/proposed-again",
      "server/state/{auth/permissions,determinism,large-lease,model,paged-lists}",
      "server/watch/{catch-up,model}",
      "simulator/simulator",
      "storage/{bbolt,bbolt-damage,index-memory,key-file,key-tree,level-backend,mvcc-model,range-counts}",
      "storage/{segment-faults,segment-repair,segment-store,transfer,wal-crash,wal-damage,wal-repair}",
      "tls/chain",
      "tools/cli/{adopt,certs,data-commands,channel,restore,yaml-file}",
      "tools/console/command",
    ],
    cores: 1,
    isUnit: true,
  },
  shell: { tier: "ci", command: "shellcheck -x --severity=warning SCRIPTS", tools: ["shellcheck"], cores: 1 },
  workflows: { tier: "ci", command: "actionlint", tools: ["actionlint"], cores: 1 },
  "quick-search": { tier: "ci", command: "npm run explore -- --quick --jobs CORES", cores: 1 },
  simulations: {
    tier: "ci",
    files: ["{explore,simulator}/*.ci", "server/{datadir/files/install,lifecycle/all-situations,recovery/*}.ci"],
    cores: 1,
    isBackground: true,
  },
  clusters: { tier: "ci", rest: "*.ci", tools: [...CLUSTER, "newer etcd", "age", "minio"], cores: 1 },
  chaos: { tier: "ci", command: "npm run chaos -- --seed 1 --members 3 --seconds 45", tools: NETWORK, cores: 2 },
  shapes: { tier: "ci", command: "node scripts/test/scale.mjs --seed 7 --rounds 2 --percent 4 --patient", cores: 2 },

  containers: { tier: "all", files: ["docker/image"], command: IN_DOCKER, cores: ALL_CORES },
  "long-alone": {
    tier: "all",
    files: ["tools/doctor/problems.long", "e2e/resources/{client-load,long-log}.long"],
    tools: CLUSTER,
    cores: 2,
  },
  situations: {
    tier: "all",
    files: ["chaos/situations.long"],
    tools: [...NETWORK, "newest etcd", "nginx"],
    cores: ALL_CORES,
  },
  explore: { tier: "all", command: "npm run explore -- --jobs CORES --seconds 3600", cores: 2 },
  browser: {
    tier: "all",
    files: ["tools/console/*.long", "e2e/auth/web-pages.long", "manual/site.long"],
    tools: [...CLUSTER, "chromium"],
    cores: 1,
  },
  long: {
    tier: "all",
    rest: "*.long",
    tools: [...CLUSTER, ...NETWORK, "newer etcd", "newest etcd", "age", "helm", "minio"],
    cores: 1,
  },

  release: {
    tier: "release",
    files: ["release/*"],
    command: "scripts/test/test-release.sh",
    tools: ["ip", "minio", "pgrep"],
    cores: ALL_CORES,
  },
  "long-containers": { tier: "release", files: ["docker/*.release"], command: IN_DOCKER, cores: ALL_CORES },
  kubernetes: {
    tier: "release",
    files: ["kubernetes/*.release"],
    command: "node scripts/test/kubernetes.mjs FILES",
    cores: ALL_CORES,
  },
  installs: { tier: "release", files: ["e2e/packages/install.release"], tools: CLUSTER, cores: 2 },
  "publish-npm": { tier: "release", files: ["publish/npm.release"], tools: ["verdaccio"], cores: 2 },
  "publish-containers": {
    tier: "release",
    files: ["publish/containers.release"],
    command: IN_DOCKER,
    tools: ["docker-registry", "helm"],
    cores: ALL_CORES,
  },
  migrations: {
    tier: "release",
    files: ["replace/*.release"],
    tools: [...CLUSTER, "old etcd", "newer etcd", "newest etcd"],
    cores: 1,
  },
  patroni: { tier: "release", command: "node scripts/test/patroni.mjs --minutes 1", cores: 1 },
  conformance: { tier: "release", command: "node scripts/test/conformance.mjs", cores: 2 },
  restarts: {
    tier: "release",
    files: ["e2e/programs/*.release"],
    tools: ["kube-apiserver", "nginx", "rust client", "seaweedfs", "vault"],
    cores: 1,
  },
  runtimes: { tier: "release", files: ["client/runtimes.release"], tools: ["bun", "deno"], cores: 1 },
  programs: { tier: "release", rest: "*.release", tools: [...CLUSTER, "age", "prometheus", "seaweedfs"], cores: 1 },

  seeds: { tier: "soak", command: "npm run simulate -- --minutes MINUTES", cores: ALL_CORES, share: 0.2 },
  "join-seeds": {
    tier: "soak",
    command: "npm run simulate -- --join --minutes MINUTES",
    cores: ALL_CORES,
    share: 0.1,
  },
  "archive-seeds": {
    tier: "soak",
    command: "npm run simulate -- --archive --minutes MINUTES",
    cores: ALL_CORES,
    share: 0.1,
  },
  "site-seeds": {
    tier: "soak",
    command: "npm run simulate -- --sites --minutes MINUTES",
    cores: ALL_CORES,
    share: 0.1,
  },
  "disaster-seeds": {
    tier: "soak",
    command: "npm run simulate -- --disasters --minutes MINUTES",
    cores: ALL_CORES,
    share: 0.05,
  },
  "volume-seeds": {
    tier: "soak",
    command: "npm run simulate -- --volumes --minutes MINUTES",
    cores: ALL_CORES,
    share: 0.05,
  },
  "long-shapes": { tier: "soak", command: "node scripts/test/scale.mjs --minutes MINUTES", cores: 2, share: 0.2 },
  "fresh-situations": {
    tier: "soak",
    command: "node --import tsx bench/situations.ts --minutes MINUTES",
    cores: ALL_CORES,
    share: 0.2,
  },
  mutants: { tier: "soak", command: "npm run simulate -- --mutants", cores: ALL_CORES },
  "raft-mutants": { tier: "soak", command: "npm run explore -- --mutants --jobs CORES", cores: 2 },
  thorough: {
    tier: "soak",
    command: "env THOROUGH=1 node node_modules/vitest/vitest.mjs related --run test/support/effort.ts",
    tools: CLUSTER,
    cores: ALL_CORES,
  },
  endurance: { tier: "soak", rest: "*.soak", tools: [...CLUSTER, "age", "minio", "seaweedfs"], cores: 2 },

  oracle: { tier: "extra", command: "node scripts/test/oracle.mjs", cores: ALL_CORES },
  permissions: { tier: "extra", command: "node --import tsx test/server/state/auth/main.ts", cores: ALL_CORES },
  replace: { tier: "extra", command: "node scripts/test/replace.mjs", cores: ALL_CORES },
};

/**
 * A new process and its imports cost more than most files of unit tests, so these share processes. The following ones cannot:
 * they replace modules, timers or globals, measure the heap, or rely on a hook that only a module's first importer gets.
 */
export const ISOLATED = [
  "{chaos,client,conformance,docker,e2e,embed,explore,release,scale,scripts}/*",
  "{server/archive,tools/doctor}/*",
  "tools/cli/{access-file,audit,help,channel,program,restore}",
  "server/client-port/rpc/http2/unsent-queue",
  "server/recovery/restore/salvage",
  "server/{lifecycle/runner,member/leases/lease-memory,state/paged-lists}",
  "server/peer/{peer-listener,tls}",
  "platform/{logging/log-pino,memory/pressure,node-env,token-signer}",
  "server/services/usage/accounting",
  "simulator/{simulator,world,joining/*,mutants/*}",
  "storage/{disk-usage,hash,history-sizes,long-histories,mvcc,range-counts,row-cache,synced-writes}",
];
