import { decode } from "../../../../proto/codec.ts";
import { DeleteRangeRequest, PutRequest, type RequestOp } from "../../../../proto/generated/etcdserverpb.ts";
import { Event, EventEventType, KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { wireKey } from "../../../client/key-range.ts";
import { Pages } from "../../../client/pages.ts";
import type { Command } from "../command.ts";
import { type Call, onCluster } from "../connection/on-cluster.ts";
import { accessOf } from "../connection/session.ts";
import { badArguments, CommandFailure, Exit, onlyArgument } from "../failure.ts";
import { flag } from "../flags.ts";
import { anyPrefixFlag, checkedPrefix } from "../keys/range-flags.ts";
import { WatchStream } from "../keys/watch-stream.ts";
import { keysText } from "../terminal/count-text.ts";
import { clamped } from "../terminal/go-text.ts";
import { rangeOf, refuseOverlap, surplusOf } from "./mirror-surplus.ts";

const REPORT_MS = 30_000;

export const makeMirror: Command = {
  args: "ADDRESS",
  about: "copy all keys to another cluster, and then each change",
  notes: [
    "It refuses a destination with keys that the source lacks, such as those that",
    "were deleted while the mirror was stopped. With --rev, it compares nothing.",
  ],
  flags: [
    flag("prefix", "only keys that begin with this", "text"),
    flag("rev", "copy only the changes from this revision on", "number"),
    flag("max-txn-ops", "most changes in one transaction of the other cluster", "number", "128"),
    flag("dest-prefix", "what they begin with in the other cluster", "text"),
    flag("no-dest-prefix", "remove the prefix"),
    anyPrefixFlag,
    flag("delete-surplus", "delete the keys of the destination's prefix that the source lacks"),
    flag("keep-surplus", "keep those keys"),
    flag("dest-user", "like --user, for the other cluster", "text"),
    flag("dest-password", "like --password", "text"),
    flag("dest-cacert", "like --cacert", "text"),
    flag("dest-cert", "like --cert", "text"),
    flag("dest-key", "like --key", "text"),
    flag("dest-insecure-transport", "like --insecure-transport", "bool", "true"),
  ],
  examples: ["10.0.1.1:2379 --prefix /config/"],
  run: onCluster(async (call) => {
    const { args, flags, session, deps } = call;
    const destination = onlyArgument(args, "make-mirror takes one destination argument");
    // etcdctl takes any prefix, and takes an empty one for a missing flag.
    const named = call.program === "quorate" ? ["prefix", "dest-prefix"].filter((name) => flags.isGiven(name)) : [];
    for (const name of named) checkedPrefix(flags.text(name), flags, `--${name}`);
    const prefix = wireKey(flags.text("prefix"));
    const given = wireKey(flags.text("dest-prefix"));
    const hasNone = flags.bool("no-dest-prefix");
    if (hasNone && given !== "") {
      throw badArguments("`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
    }
    const destPrefix = hasNone || given !== "" || named.includes("dest-prefix") ? given : prefix;
    const firstRevision = clamped(flags.number("rev"));
    const maxOperations = clamped(flags.number("max-txn-ops"));
    if (maxOperations < 0) throw badArguments("--max-txn-ops must not be negative");
    // Revision 1 is the empty store, so etcdctl copies all keys for it, too.
    const copiesKeys = firstRevision <= 1;
    const onSurplus = surplusChoiceOf(call, copiesKeys);
    session.checkTls([destination], "dest-");
    const access = await accessOf(flags, call, "dest-");
    const target = await session.connect([destination], access);
    const source = await session.connection;
    const from = { connection: source, prefix };
    const to = { connection: target, prefix: destPrefix };
    if (call.program === "quorate" || onSurplus === "delete") await refuseOverlap(from, to, onSurplus === "delete");
    const range = rangeOf(from);
    const renamed = (key: string): string => destPrefix + key.slice(prefix.length);
    let copied = 0;

    /** Returns the revision of the copy. */
    const copyKeys = async (): Promise<number> => {
      const { header } = await source.call(rpcs.KVRange, { ...range, countOnly: true }, { isRepeatable: true });
      const revision = header?.revision ?? 0;
      const surplus = onSurplus === "keep" ? [] : await surplusOf(from, to, revision, onSurplus === "delete");
      const pages = new Pages(source, range, { keysOnly: false, revision });
      for await (const { key, value } of pages.items((row) => decode(KeyValue, row))) {
        await target.call(rpcs.KVPut, { key: renamed(key), value }, { isRepeatable: true });
        copied++;
      }
      for (const key of surplus) await target.call(rpcs.KVDeleteRange, { key }, { isRepeatable: true });
      if (surplus.length > 0) deps.err(`Deleted ${keysText(surplus.length)} that the source lacks.\n`);
      return pages.revision;
    };

    /** The changes of one revision become one transaction. */
    const copyChanges = async (events: readonly Uint8Array[]): Promise<void> => {
      let revision = 0;
      const operations: RequestOp[] = [];
      const commit = async (): Promise<void> => {
        if (operations.length > 0)
          await target.call(rpcs.KVTxn, { success: operations.splice(0) }, { isRepeatable: true });
      };
      for (const event of events) {
        const { type, kv } = decode(Event, event);
        const { key, value, modRevision } = decode(KeyValue, kv);
        if (modRevision !== revision || operations.length === maxOperations) await commit();
        revision = modRevision;
        operations.push(operationOf(type === EventEventType.DELETE, renamed(key), value));
        copied++;
      }
      await commit();
    };

    const report = setInterval(() => deps.out(`${copied}\n`), REPORT_MS);
    try {
      const reached = copiesKeys ? await copyKeys() : 0;
      const startRevision = Math.max(firstRevision, reached + 1);
      const stream = new WatchStream(source, { ...range, startRevision, reached });
      for await (const { events, canceled, compactRevision, cancelReason } of stream.responses()) {
        if (canceled) {
          const reason = compactRevision > 0 ? "etcdserver: mvcc: required revision has been compacted" : cancelReason;
          throw new CommandFailure(Exit.failed, reason);
        }
        await copyChanges(events);
      }
      throw new CommandFailure(Exit.failed, "the watch has ended");
    } finally {
      clearInterval(report);
    }
  }),
};

function surplusChoiceOf({ flags, program }: Call, copiesKeys: boolean): "refuse" | "delete" | "keep" {
  const [deletes, keeps] = [flags.bool("delete-surplus"), flags.bool("keep-surplus")];
  if (deletes && keeps) throw badArguments("--delete-surplus and --keep-surplus contradict each other: choose one");
  if (deletes && !copiesKeys) throw badArguments("--delete-surplus needs a copy of all keys: leave out --rev");
  if (deletes) return "delete";
  return keeps || program === "etcdctl" ? "keep" : "refuse";
}

function operationOf(isDelete: boolean, key: string, value: Uint8Array): RequestOp {
  return {
    request: isDelete
      ? { kind: "requestDeleteRange", value: DeleteRangeRequest.create({ key }) }
      : { kind: "requestPut", value: PutRequest.create({ key, value }) },
  };
}
