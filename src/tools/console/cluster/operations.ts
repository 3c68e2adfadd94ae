import { AlarmRequestAlarmAction, AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { hexId } from "../../../api/ids.ts";
import type { UnaryRpc } from "../../../client/channel.ts";
import { pause } from "../../../platform/abortable.ts";
import { isRequestError } from "../../cli/failure.ts";
import { sizeText } from "../../cli/terminal/size-text.ts";
import { Refusal } from "../route.ts";
import { type Failure, isTemporary } from "./failures.ts";
import type { Members } from "./members.ts";
import { announced, joinOf, type NewMember, type StartCommand, startCommandOf } from "./new-member.ts";
import { type Change, defragmentOrderOf, memberOf, planOf, successorOf } from "./plans.ts";
import { alarmText, type ClusterState, entriesText, hasCaughtUp, type MemberState, nameOf } from "./state.ts";

export type Progress =
  /** `ifStopped` says where the cluster stands if the work ends during this step. */
  | { readonly kind: "step"; readonly text: string; readonly ifStopped: string; readonly fraction?: number | undefined }
  | { readonly kind: "done"; readonly text: string }
  | ({ readonly kind: "start" } & StartCommand)
  | { readonly kind: "promotable"; readonly member: string }
  | ({ readonly kind: "failed" } & Failure);

type Work<Result = void> = AsyncGenerator<Progress, Result, undefined>;

const POLL_MS = 500;
/** Members refuse changes for five seconds after one of them has connected. */
const PATIENCE_MS = 20_000;
const CHANGE_TIMEOUT_MS = 15_000;
/** A compaction and a defragmentation read the whole store. */
const STORE_TIMEOUT_MS = 3_600_000;

const UNKNOWN = "It is unknown whether this step takes effect. Check the list of members before you try again.";

const step = (text: string, ifStopped: string, fraction?: number): Progress => ({
  kind: "step",
  text,
  ifStopped,
  fraction,
});
const SETTLING = step("Waiting until the members show the change", "The change is complete.");
const done = (text: string): Progress => ({ kind: "done", text });
const idOf = ({ id }: Pick<MemberState, "id">): bigint => BigInt(`0x${id}`);

/** Carries out one operation. Each change is planned again on the state just before it. */
export class Execution {
  readonly #members: Members;
  readonly #signal: AbortSignal;
  #state: ClusterState;

  constructor(members: Members, state: ClusterState, signal: AbortSignal) {
    this.#members = members;
    this.#state = state;
    this.#signal = signal;
  }

  async *run(operation: Change): Work {
    switch (operation.kind) {
      case "add": {
        const member = yield* this.#join(operation.added);
        if (memberOf(this.#state, member).role !== "voter") yield { kind: "promotable", member };
        return;
      }
      case "replace":
        return yield* this.#replace(operation.member, operation.added);
      case "promote":
        return yield* this.#promote(operation.member);
      case "remove":
        return yield* this.#remove(operation.member);
      case "lead":
        return yield* this.#lead(operation.member);
      case "compact":
        return yield* this.#compact(operation.revision);
      case "defragment":
        return yield* this.#defragment();
      case "disarm":
        return yield* this.#disarm();
    }
  }

  /** Returns the id of the new member when it has caught up. */
  async *#join(added: NewMember): Work<string> {
    const { name, peerUrl } = added;
    const { setup } = this.#state;
    let id = announced(this.#state, added)?.id;
    if (id === undefined) {
      yield step(`Adding ${name} as a learner`, UNKNOWN);
      const request = { peerURLs: [peerUrl], isLearner: true };
      const { member } = await this.#change(undefined, rpcs.ClusterMemberAdd, request);
      id = hexId(member?.ID ?? 0n);
      yield done(`Added ${name} as a learner with the id ${id}.`);
    }
    const ifStopped = `${name} stays in the list of members, where you can continue with it or remove it.`;
    yield step(`Waiting for you to start ${name}`, ifStopped);
    await this.#until(({ members }) => members.some((member) => member.id === id));
    memberOf(this.#state, id);
    yield { kind: "start", ...startCommandOf(added, this.#state.members, setup) };
    for (let learner = memberOf(this.#state, id); !hasCaughtUp(learner); learner = memberOf(this.#state, id)) {
      const { applied, lag, clientUrls } = learner;
      if (learner.name === "") yield step(`Waiting for you to start ${name}, and for its copy of the data`, ifStopped);
      else if (!learner.isWorking || applied === undefined || lag === undefined) {
        yield step(`${name} has started. Waiting until it works and answers at ${clientUrls.join(", ")}`, ifStopped);
      } else {
        yield step(`${name} is catching up: ${entriesText(lag)} to go`, ifStopped, applied / (applied + lag));
      }
      await this.#look();
    }
    yield done(`${name} has started and caught up.`);
    if (joinOf(added.program, setup) !== undefined) {
      yield step(`Waiting until ${name} has promoted itself`, `${name} becomes a voter by itself when it keeps up.`);
      if (await this.#until((state) => memberOf(state, id).role === "voter")) yield done(`${name} has a vote.`);
    }
    return id;
  }

  async *#replace(old: string, added: NewMember): Work {
    const runs = memberOf(this.#state, old).isReachable;
    if (!runs) yield* this.#remove(old);
    const id = yield* this.#join(added);
    if (memberOf(this.#state, id).role !== "voter") yield* this.#promote(id);
    if (runs) yield* this.#remove(old);
  }

  async *#promote(id: string): Work {
    const member = memberOf(this.#state, id);
    yield step(`Promoting ${nameOf(member)}`, UNKNOWN);
    await this.#change({ kind: "promote", member: id }, rpcs.ClusterMemberPromote, { ID: idOf(member) });
    yield done(`${nameOf(member)} has a vote.`);
    yield SETTLING;
    await this.#until(({ members }) => members.some((each) => each.id === id && each.role === "voter"));
  }

  async *#remove(id: string): Work {
    const operation = { kind: "remove", member: id } as const;
    await this.#allowed(operation);
    const member = memberOf(this.#state, id);
    const successor = successorOf(this.#state);
    // A leader of etcd does not hand over before it is removed, and the cluster would wait for an election.
    if (member.isLeader && successor !== undefined) yield* this.#lead(successor.id);
    yield step(`Removing ${nameOf(member)}`, UNKNOWN);
    await this.#change(operation, rpcs.ClusterMemberRemove, { ID: idOf(member) });
    yield done(`Removed ${nameOf(member)}. Disable its service, so that it is not started again.`);
    yield SETTLING;
    await this.#until(({ members }) => members.every((each) => each.id !== id));
  }

  async *#lead(id: string): Work {
    const member = memberOf(this.#state, id);
    const working = this.#state.members.filter(({ isWorking }) => isWorking).length;
    yield step(`Moving the leadership to ${nameOf(member)}`, UNKNOWN);
    await this.#change({ kind: "lead", member: id }, rpcs.MaintenanceMoveLeader, { targetID: idOf(member) });
    yield done(`${nameOf(member)} is the leader.`);
    yield SETTLING;
    await this.#until(
      (state) => memberOf(state, id).isLeader && state.members.filter(({ isWorking }) => isWorking).length >= working,
    );
  }

  async *#compact(revision: number): Work {
    yield step(
      `Deleting the history before revision ${revision}`,
      "It is unknown whether the members got the request. If they did, they finish it. The page shows where the history begins.",
    );
    await this.#change({ kind: "compact", revision }, rpcs.KVCompact, { revision, physical: true }, STORE_TIMEOUT_MS);
    yield done(`The history begins at revision ${revision}.`);
  }

  async *#defragment(): Work {
    const left = new Set(defragmentOrderOf(this.#state).map(({ id }) => id));
    const count = left.size;
    while (left.size > 0) {
      await this.#allowed({ kind: "defragment" });
      // The leader may have changed.
      const member = defragmentOrderOf(this.#state).find(({ id }) => left.has(id));
      if (member === undefined) throw new Refusal("The remaining members do not answer. Start them, and try again.");
      const name = nameOf(member);
      const fraction = 1 - left.size / count;
      const ifStopped = `It is unknown whether ${name} finishes its turn. No further member begins.`;
      yield step(`Defragmenting ${name}`, ifStopped, fraction);
      await this.#call(member, rpcs.MaintenanceDefragment, {}, STORE_TIMEOUT_MS);
      left.delete(member.id);
      yield step(`Waiting until ${name} has caught up`, `${name} is defragmented. No further member begins.`, fraction);
      this.#state = await this.#members.state(this.#signal);
      const isBack = await this.#until((state) => {
        const now = memberOf(state, member.id);
        return !member.isWorking || (now.lag === undefined ? now.isWorking : hasCaughtUp(now));
      });
      const [before, after] = [member.size, memberOf(this.#state, member.id).size];
      const sizes =
        before === undefined || after === undefined ? "" : `: from ${sizeText(before)} to ${sizeText(after)}`;
      yield done(`Defragmented ${name}${sizes}.`);
      if (!isBack && left.size > 0) {
        throw new Refusal(`${name} has not caught up, so no further member begins. Check the Health page.`);
      }
    }
  }

  async *#disarm(): Work {
    for (const alarm of this.#state.alarms) {
      const text = alarmText(this.#state, alarm);
      yield step(`Disarming ${text}`, "It is unknown whether the alarm is disarmed. The page shows the active alarms.");
      await this.#change(undefined, rpcs.MaintenanceAlarm, {
        action: AlarmRequestAlarmAction.DEACTIVATE,
        memberID: idOf({ id: alarm.member }),
        alarm: AlarmType[alarm.kind],
      });
      yield done(`Disarmed ${text}.`);
    }
  }

  /** Waits until the operation is safe. An earlier step can disturb the members for a moment, so only a lasting refusal is thrown. */
  async #allowed(operation: Change): Promise<void> {
    for (const deadline = performance.now() + PATIENCE_MS; ; await this.#look()) {
      try {
        planOf(operation, this.#state);
        return;
      } catch (error) {
        if (!(error instanceof Refusal) || performance.now() > deadline) throw error;
      }
    }
  }

  /** Sends a request to the leader. Repeats it only if the leader has refused it for a temporary reason. */
  async #change<Request, Response>(
    operation: Change | undefined,
    rpc: UnaryRpc<Request, Response>,
    request: Partial<Request>,
    timeoutMs = CHANGE_TIMEOUT_MS,
  ): Promise<Response> {
    for (const deadline = performance.now() + PATIENCE_MS; ; await this.#look()) {
      if (operation !== undefined) await this.#allowed(operation);
      const leader = this.#state.members.find(({ isLeader }) => isLeader);
      if (leader === undefined) throw new Refusal("The cluster has lost its leader. Check the Health page.");
      try {
        return await this.#call(leader, rpc, request, timeoutMs);
      } catch (error) {
        if (!isRequestError(error) || !isTemporary(error) || performance.now() > deadline) throw error;
      }
    }
  }

  async #call<Request, Response>(
    member: MemberState,
    rpc: UnaryRpc<Request, Response>,
    request: Partial<Request>,
    timeoutMs: number,
  ): Promise<Response> {
    const { connection, endpoint } = await this.#members.connect(member, this.#signal);
    return await connection.callAt(endpoint, rpc, request, { signal: this.#signal, timeoutMs });
  }

  /** Returns false if the state does not come about in time. */
  async #until(isReached: (state: ClusterState) => boolean): Promise<boolean> {
    const deadline = performance.now() + PATIENCE_MS;
    for (let waitMs = 0; !isReached(this.#state); waitMs = POLL_MS) {
      if (performance.now() > deadline) return false;
      await this.#look(waitMs);
    }
    return true;
  }

  async #look(waitMs = POLL_MS): Promise<void> {
    await pause(waitMs, this.#signal);
    this.#state = await this.#members.state(this.#signal);
  }
}
