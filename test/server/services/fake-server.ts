import { decode } from "../../../proto/codec.ts";
import { ResponseHeader } from "../../../proto/generated/etcdserverpb.ts";
import type { SoftState } from "../../../raft/types.ts";
import type { CallLimits } from "../../../src/api/call-limits.ts";
import type { ApiError } from "../../../src/api/errors.ts";
import { type AnyHandler, type CallContext, EncodedResponse, type Rpc, settle } from "../../../src/api/rpc.ts";
import { versionsOf } from "../../../src/server/member/cluster/versions.ts";
import type { Server } from "../../../src/server/member/server.ts";
import type { MemberStatus } from "../../../src/server/member/status.ts";
import type { Command } from "../../../src/server/state/command.ts";
import type { ClusterMember, StateMachine } from "../../../src/server/state/machine.ts";
import type { WatchHub } from "../../../src/server/watch/watch-hub.ts";
import { mvccValues, wouldWait } from "../../../storage/mvcc-values.ts";
import { answerOf } from "../../support/answer-of.ts";
import { Session } from "../state/harness.ts";
import { noUsers } from "./no-users.ts";
import { context } from "./stream-harness.ts";

export const MEMBER_ID = 0xfedcba9876543210n;
export const CLUSTER_ID = 0x8000000000000001n;

/** A cluster of one member without log or network. Commands are applied when they are proposed. */
export class FakeServer {
  readonly session: Session;
  readonly server: Server;
  /** The calls of services, in order. */
  readonly asked: string[] = [];
  members: ClusterMember[] = [
    { id: MEMBER_ID, name: "one", peerURLs: ["http://p1"], clientURLs: ["http://c1"], role: "voter" },
  ];
  version: string | undefined = "3.6.0";
  problems: ReturnType<Server["problems"]> = [];
  barrierError: ApiError | undefined;
  proposeError: ApiError | undefined;
  isCorrupt = false;
  readonly corruptCallbacks = new Set<() => void>();
  readonly leaderCallbacks = new Set<(state: SoftState) => void>();
  readonly status: { -readonly [Name in keyof MemberStatus]: MemberStatus[Name] } = {
    leader: MEMBER_ID,
    isLearner: false,
    raftTerm: 7,
    raftIndex: 90,
    raftAppliedIndex: 88,
    dbSize: 40_960,
    dbSizeInUse: 20_480,
    dbSizeQuota: 2_147_483_648,
    errors: [],
  };

  private constructor(session: Session, membership: Partial<Server["membership"]>) {
    this.session = session;
    const fake = this;
    const { machine } = session;
    const cluster = {
      members: () => this.members,
      member: (id: bigint) => this.members.find((member) => member.id === id),
      isRemoved: () => false,
      get version() {
        return fake.version;
      },
      downgrade: { enabled: false, targetVersion: "" },
    };
    const state = new Proxy(machine, {
      get: (target, name) => (name === "cluster" ? cluster : Reflect.get(target, name, target)),
    }) satisfies StateMachine;
    const notAsked = (): never => {
      throw new Error("no service under test asks this");
    };
    const answer = async <T>(call: string, result: T): Promise<T> => {
      this.asked.push(call);
      return result;
    };
    this.server = {
      memberId: MEMBER_ID,
      clusterId: CLUSTER_ID,
      state,
      watch: {} as WatchHub,
      access: noUsers,
      versions: () => versionsOf(cluster, undefined),
      header: fullHeader,
      submit: (command, limits, waiter) => settle(this.server.propose(command, limits), waiter),
      propose: async (command: Command, _limits: CallLimits) => {
        this.asked.push(`propose ${Object.keys(command).join()}`);
        if (this.proposeError !== undefined) throw this.proposeError;
        const { result } = session.command(command);
        if (result.kind === "error") throw result.error;
        if (result.kind !== "response") return undefined;
        const response = result.response as { readonly header: ResponseHeader };
        return { ...response, header: this.server.header(response.header.revision) };
      },
      values: (versions) => mvccValues(session.backend, versions),
      wouldWait: (version) => wouldWait(session.backend, version),
      awaitReadBarrier: (limits, waiter) => settle(this.server.readBarrier(limits), waiter),
      readBarrier: async (limits) => {
        this.asked.push("readBarrier");
        if (limits.signal.aborted) throw limits.signal.reason;
        if (this.barrierError !== undefined) throw this.barrierError;
      },
      catchUp: () => answer("catchUp", undefined),
      membership: { add: notAsked, remove: notAsked, update: notAsked, promote: notAsked, ...membership },
      moveLeader: (target) => answer(`moveLeader ${target}`, undefined),
      nextLeaseId: notAsked,
      leaseIds: notAsked,
      leaseKeepAlive: notAsked,
      leaseTimeToLive: notAsked,
      hashKv: (revision) => answer(`hashKv ${revision}`, { hash: 1_084_519_789, compactRevision: -1, hashRevision: 1 }),
      hashStore: () => answer("hashStore", 42),
      openDatabase: notAsked,
      compactionFinished: () => answer("compactionFinished", undefined),
      defragment: () => answer("defragment", undefined),
      downgrade: (action, version) => answer(`downgrade ${action} ${version}`, "3.6"),
      isCorrupt: () => this.isCorrupt,
      onCorrupt: (callback) => {
        this.corruptCallbacks.add(callback);
        return () => this.corruptCallbacks.delete(callback);
      },
      restartObstacles: () => [],
      readiness: {
        stall: undefined,
        servesOwnState: false,
        stalledPeers: undefined,
        refusal: undefined,
        whyNotReady: undefined,
        sendingAway: undefined,
        onSendAway: () => () => undefined,
        onRefusal: () => () => undefined,
      },
      withdrawn: new AbortController().signal,
      status: () => this.status,
      problems: () => this.problems,
      measure: notAsked,
      prefixUses: notAsked,
      replicaLagMs: () => undefined,
      onLeaderChange: (callback) => {
        this.leaderCallbacks.add(callback);
        return () => this.leaderCallbacks.delete(callback);
      },
    };
  }

  /** Notifies services of a new leader, or of none if `leader` is 0. */
  leaderIs(leader: bigint): void {
    this.status.leader = leader;
    for (const callback of this.leaderCallbacks) callback({ role: "follower", term: 7, leader });
  }

  static async open(membership: Partial<Server["membership"]> = {}): Promise<FakeServer> {
    return new FakeServer(await Session.open(), membership);
  }
}

export function fullHeader(revision: number): ResponseHeader {
  return ResponseHeader.create({ clusterId: CLUSTER_ID, memberId: MEMBER_ID, revision, raftTerm: 5 });
}

/** Calls a unary method like a transport. */
export async function invoke<Request, Response>(
  handlers: readonly AnyHandler[],
  rpc: Rpc<Request, Response>,
  request: Partial<Request> = {},
  callContext: CallContext = context(),
): Promise<Response> {
  const handler = handlers.find((candidate) => candidate.rpc.path === rpc.path);
  if (handler?.kind !== "unary") throw new Error(`no unary handler for ${rpc.path}`);
  const response: unknown = await answerOf(handler, rpc.request.create(request), callContext);
  if (response instanceof EncodedResponse) return decode(rpc.response, Buffer.concat(response.pieces));
  return response as Response;
}
