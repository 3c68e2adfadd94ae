import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { rpcs } from "../../proto/generated/services.ts";
import {
  type Cluster,
  createCluster,
  freePlaces,
  type MemberProcess,
  memberAt,
  type Place,
  quorate,
} from "../../test/support/cluster.ts";
import { ControlGroup } from "../../test/support/control-group.ts";
import { run } from "../../test/support/etcdctl.ts";
import { NOT_STRICT } from "../../test/support/reconfigure.ts";
import { GREEDS, type Greed, type Job, runJob } from "../crowd/load.ts";

export type Load = Greed | "all";
const KINDS = Object.keys(GREEDS) as Greed[];
export const LOADS: readonly Load[] = [...KINDS, "all"];

export interface Trial {
  readonly binary: string;
  /** The program of the clients. */
  readonly crowd: string;
  readonly mib: number;
  readonly load: Load;
  readonly seconds: number;
}

const SAMPLE_MS = 20;
/** For a step that has to share the machine with the load. */
const PATIENCE_MS = 120_000;
/** The others compact, or their writes would end at a quota. */
const NEED_HISTORY: readonly Load[] = ["counts", "history", "all"];

/** Puts one load on a new cluster. `errors` are those of requests. `faults` are all other things that went wrong. */
export async function runTrial(trial: Trial) {
  const groups = new Map<MemberProcess, ControlGroup>();
  const confine = (member: MemberProcess): MemberProcess => {
    const group = new ControlGroup(trial.mib * 2 ** 20);
    const confined = group.confine(member);
    groups.set(confined, group);
    return confined;
  };
  const cluster = await createCluster(3, flagsOf(trial), trial.binary);
  let peakBytes = 0;
  const sampler = setInterval(() => {
    for (const group of groups.values()) peakBytes = Math.max(peakBytes, group.anonymousBytes);
  }, SAMPLE_MS);
  try {
    for (const member of cluster.members) cluster.replace(member, confine(member));
    await cluster.start();
    const leader = await cluster.leader();
    const { raftTerm } = await cluster.client(leader).status();
    const outcome = await putLoad(trial, leader, [
      () => backUp(cluster, leader),
      () => addLearner(trial, cluster, leader, confine),
    ]);
    const ended = [...groups].filter(([member]) => !member.running);
    for (const [{ name }, { kills }] of ended)
      outcome.faults.push(`${name} ${kills > 0 ? "was killed for memory" : "has ended"}`);
    const statuses = await Promise.allSettled(cluster.clients.map((client) => client.status(PATIENCE_MS)));
    const terms = statuses.flatMap((status) => (status.status === "fulfilled" ? status.value.raftTerm : []));
    if (terms.length + ended.length < groups.size) outcome.faults.push("a running member does not answer");
    const elections = Math.max(raftTerm, ...terms) - raftTerm;
    if (elections > 0) outcome.errors.push(...[...groups.keys()].flatMap(causesOfElections));
    return { ...outcome, peakMib: Math.round(peakBytes / 2 ** 20), kills: ended.length, elections };
  } finally {
    clearInterval(sampler);
    await cluster.destroy();
    for (const group of groups.values()) group.remove();
  }
}

function causesOfElections({ name, log }: MemberProcess): string[] {
  const lines = log.split("\n").filter((line) => /"msg":"[^"]*(leader|election|heartbeat)/.test(line));
  return lines.slice(-8).map((line) => `${name}: ${line}`);
}

function flagsOf({ load }: Trial): string[] {
  const retention = NEED_HISTORY.includes(load) ? "0" : "5s";
  return [NOT_STRICT, `--quota-backend-bytes=${4 * 2 ** 30}`, `--auto-compaction-retention=${retention}`];
}

/** With the load "all", the chores begin after a quarter of the time. */
async function putLoad({ crowd, load, seconds }: Trial, { endpoint }: MemberProcess, chores: (() => Promise<void>)[]) {
  const greedy = { served: 0, failed: 0 };
  const modest = { ...greedy };
  const errors: string[] = [];
  const faults: string[] = [];
  const noteFault = (error: unknown): void => void faults.push(String(error).split("\n", 2).join(" "));
  const runClient = async (kind: Job["kind"]): Promise<void> => {
    const { done, failures } = await runJob(crowd, { kind, endpoint, seconds });
    const counts = kind === "modest" ? modest : greedy;
    counts.served += done;
    for (const [text, count] of Object.entries(failures)) {
      counts.failed += count;
      errors.push(`${count} of ${kind}: ${text}`);
    }
  };
  await runJob(crowd, { kind: "fill", endpoint, seconds: PATIENCE_MS / 1_000 }).catch(noteFault);
  if (faults.length === 0) {
    const others =
      load === "all"
        ? [...KINDS.map(runClient), ...chores.map((chore) => sleep(250 * seconds).then(chore))]
        : [runClient(load)];
    await Promise.all([runClient("modest"), ...others].map((work) => work.catch(noteFault)));
  }
  return { greedy, modest, errors, faults };
}

async function backUp({ directory }: Cluster, { endpoint }: MemberProcess): Promise<void> {
  const words = ["snapshot", "save", join(directory, "backup.db"), `--endpoints=${endpoint}`, "--dial-timeout=30s"];
  const { code, stderr } = await run(quorate, words, { timeoutMs: 2 * PATIENCE_MS });
  if (code !== 0) throw new Error(`the backup failed: ${stderr.trim().split("\n").at(-1)}`);
}

/** Resolves when the new member serves clients. */
async function addLearner(
  trial: Trial,
  cluster: Cluster,
  leader: MemberProcess,
  confine: (member: MemberProcess) => MemberProcess,
): Promise<void> {
  const place = { ...((await freePlaces(1))[0] as Place), name: "joiner" };
  const peerUrl = `http://127.0.0.1:${place.peer}`;
  await cluster
    .client(leader)
    .unary(rpcs.ClusterMemberAdd, { peerURLs: [peerUrl], isLearner: true }, { timeoutMs: PATIENCE_MS });
  // The new member may ask any other, which must have applied the change.
  await Promise.all(cluster.clients.map((client) => client.range({ key: "/modest" }, PATIENCE_MS)));
  const initial = [...cluster.members, { ...place, peerUrl }].map((each) => `${each.name}=${each.peerUrl}`).join();
  const flags = [...flagsOf(trial), "--initial-cluster-state=existing"];
  const member = confine(memberAt(cluster.directory, place, initial, flags, trial.binary));
  cluster.include(member);
  member.start();
  await member.ready(1_000 * trial.seconds + PATIENCE_MS);
}
