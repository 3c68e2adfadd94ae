import { AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { messageOf } from "../../../storage/is-error.ts";
import type { CallLimits } from "../../api/call-limits.ts";
import type { CheckCounts, Observer } from "../../platform/metrics/observer.ts";
import type { Server } from "../member/server.ts";

/** A health check of this member. It throws an error if the check fails. */
export type Check = (limits: CallLimits) => Promise<void>;

interface HealthOptions {
  readonly serializable: boolean;
  /** Names of alarms. */
  readonly exclude: ReadonlySet<string>;
}

/** The observer counts the results. */
export function createHealthChecks(server: Server, observer: Observer) {
  const { mvcc, cluster, alarms } = server.state;
  const serializableRead: Check = async () => {
    mvcc.get("health", mvcc.currentRevision);
  };
  const linearizableRead: Check = async (limits) => {
    const { whyNotReady } = server.readiness;
    if (whyNotReady !== undefined) throw new Error(`etcdserver: ${whyNotReady}`);
    await server.readBarrier(limits);
    await serializableRead(limits);
  };
  const dataCorruption: Check = async () => {
    if (alarms.isActive(AlarmType.CORRUPT, server.memberId)) throw new Error("alarm activated: CORRUPT");
  };
  const nonLearner: Check = async () => {
    const own = cluster.member(server.memberId);
    if (own?.role === "learner") throw new Error("not supported for learner");
  };
  const fullDisk = (): string | undefined => server.problems().find(({ kind }) => kind === "full-disk")?.text;
  const counted = (type: CheckCounts["type"], checks: Readonly<Record<string, Check>>): ReadonlyMap<string, Check> =>
    new Map(Object.entries(checks).map(([name, check]) => [name, countedCheck(check, observer.checkOf(type, name))]));
  return {
    livez: counted("livez", { serializable_read: serializableRead }),
    readyz: counted("readyz", {
      data_corruption: dataCorruption,
      serializable_read: serializableRead,
      linearizable_read: linearizableRead,
      non_learner: nonLearner,
    }),
    /** Like the alarm NOSPACE, this does not fail /readyz. A balancer would also stop the reads, and all members may be full. */
    fullDisk,
    /** The check for /health. Returns the first problem as text, or "" if the member is healthy. */
    async health(options: HealthOptions, limits: CallLimits): Promise<string> {
      const problem = await problemOf(options, limits);
      if (problem === "") observer.healthyAnswers++;
      else observer.unhealthyAnswers++;
      return problem;
    },
  };

  async function problemOf({ serializable, exclude }: HealthOptions, limits: CallLimits): Promise<string> {
    // Liveness probes exclude NOSPACE, and a member cannot start again on a full disk.
    const disk = exclude.has("NOSPACE") ? undefined : fullDisk();
    for (const { alarm } of alarms.list(AlarmType.NONE, server.memberId)) {
      const name = alarmName(alarm);
      if (!exclude.has(name)) return disk === undefined ? `ALARM ${name}` : `ALARM ${name}: ${disk}`;
    }
    if (disk !== undefined) return `NOSPACE: ${disk}`;
    if (!serializable && server.status().leader === 0n) return "RAFT NO LEADER";
    try {
      await (serializable ? serializableRead(limits) : linearizableRead(limits));
    } catch (error) {
      return `RANGE ERROR:${messageOf(error)}`;
    }
    return "";
  }
}

function countedCheck(check: Check, counts: CheckCounts): Check {
  return async (limits) => {
    try {
      await check(limits);
      counts.succeeded++;
      counts.isPassing = true;
    } catch (error) {
      counts.failed++;
      counts.isPassing = false;
      throw error;
    }
  };
}

function alarmName(alarm: number): string {
  if (alarm === AlarmType.NOSPACE) return "NOSPACE";
  return alarm === AlarmType.CORRUPT ? "CORRUPT" : "UNKNOWN";
}
