import * as v from "valibot";
import { isDenied } from "../../../client/request-error.ts";
import { confirmCurrent } from "../../cli/backup/member-state.ts";
import { verifiedSnapshot } from "../../cli/backup/verified-snapshot.ts";
import { isRequestError } from "../../cli/failure.ts";
import { download, Refusal, route, stream } from "../route.ts";
import { failureOf } from "./failures.ts";
import { Members } from "./members.ts";
import { Execution, type Progress } from "./operations.ts";
import {
  anyOperation,
  backupFields,
  change,
  confirm,
  defragmentOrderOf,
  factsOf,
  memberOf,
  type Plan,
  planOf,
  unconfirmedText,
} from "./plans.ts";

/** Those of the preview that the user has seen. */
const facts = v.pipe(v.array(v.string()), v.maxLength(1_000));

export type Preview = { readonly refusal: string } | (Plan & { readonly facts: readonly string[] });

/** Two changes at once could each keep the majority, and lose it together. */
class ChangeLock {
  holder: AbortSignal | undefined;
}

export const clusterRoutes = {
  state: route({}, (cluster, _request, signal) => cluster.kept(Members).state(signal)),

  history: route({}, async (cluster) => cluster.kept(Members).rates.history()),

  preview: route({ operation: anyOperation }, async (cluster, { operation }, signal): Promise<Preview> => {
    const members = cluster.kept(Members);
    const state = await members.state(signal);
    try {
      await members.checkRoot(state, signal);
      const target =
        operation.kind === "backup"
          ? memberOf(state, operation.member)
          : operation.kind === "defragment"
            ? defragmentOrderOf(state)[0]
            : undefined;
      if (target?.isReachable && !target.isWorking) await members.checkAccessWithoutLeader(target, signal);
      return { ...planOf(operation, state), facts: factsOf(state) };
    } catch (error) {
      if (error instanceof Refusal) return { refusal: error.message };
      throw error;
    }
  }),

  run: stream(
    { operation: change, facts },
    async function* (cluster, { operation, facts }, signal): AsyncGenerator<Progress> {
      const lock = cluster.kept(ChangeLock);
      try {
        if (lock.holder?.aborted === false) {
          throw new Refusal("Another operation is running, perhaps in another tab. Wait for it, or cancel it.");
        }
        lock.holder = signal;
        const members = cluster.kept(Members);
        const state = await members.state(signal);
        confirm(operation, facts, state);
        yield* new Execution(members, state, signal).run(operation);
      } catch (error) {
        signal.throwIfAborted();
        yield { kind: "failed", ...failureOf(error) };
      } finally {
        if (lock.holder === signal) lock.holder = undefined;
      }
    },
  ),

  backup: download({ ...backupFields, facts }, async (cluster, { facts, ...request }, signal) => {
    const members = cluster.kept(Members);
    const state = await members.state(signal);
    confirm({ kind: "backup", ...request }, facts, state);
    const member = memberOf(state, request.member);
    const { connection } = await members.connect(member, signal);
    // A partitioned member may still believe in its leader.
    if (!request.isOwnState) {
      await confirmCurrent(connection).catch((error: unknown) => {
        if (!isRequestError(error) || isDenied(error)) throw error;
        throw new Refusal(`${unconfirmedText(member)} (${error.message})`);
      });
    }
    const parts = verifiedSnapshot(connection, signal);
    // A refusal comes before the browser begins a file.
    const first = await parts.next();
    async function* body(): AsyncIterable<Uint8Array> {
      yield first.value.blob;
      for await (const { blob } of parts) yield blob;
    }
    const time = new Date().toISOString().replace(/[-:]|\.\d+/g, "");
    return { name: `${cluster.name}-${time}${request.isOwnState ? "-unconfirmed" : ""}.db`, body: body() };
  }),
};
