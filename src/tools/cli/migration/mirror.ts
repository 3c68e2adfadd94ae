import { decode } from "../../../../proto/codec.ts";
import { DeleteRangeRequest, PutRequest, type RequestOp } from "../../../../proto/generated/etcdserverpb.ts";
import { Event, EventEventType, KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { wireKey, wireRange } from "../../../client/key-range.ts";
import { Pages } from "../../../client/pages.ts";
import type { Command } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import { accessOf } from "../connection/session.ts";
import { badArguments, CommandFailure, Exit, onlyArgument } from "../failure.ts";
import { flag } from "../flags.ts";
import { WatchStream } from "../keys/watch-stream.ts";
import { clamped } from "../terminal/go-text.ts";

const REPORT_MS = 30_000;

export const makeMirror: Command = {
  args: "ADDRESS",
  about: "copy all keys to another cluster, and then each change",
  flags: [
    flag("prefix", "only keys that begin with this", "text"),
    flag("rev", "copy only the changes from this revision on", "number"),
    flag("max-txn-ops", "most changes in one transaction of the other cluster", "number", "128"),
    flag("dest-prefix", "what they begin with in the other cluster", "text"),
    flag("no-dest-prefix", "remove the prefix"),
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
    const prefix = wireKey(flags.text("prefix"));
    const given = wireKey(flags.text("dest-prefix"));
    const hasNone = flags.bool("no-dest-prefix");
    if (hasNone && given !== "") {
      throw badArguments("`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
    }
    const destPrefix = hasNone || given !== "" ? given : prefix;
    const firstRevision = clamped(flags.number("rev"));
    const maxOperations = clamped(flags.number("max-txn-ops"));
    if (maxOperations < 0) throw badArguments("--max-txn-ops must not be negative");
    const access = await accessOf(flags, call, "dest-");
    const target = await session.connect([destination], access);
    const source = await session.connection;
    const range = wireRange({ prefix: flags.text("prefix") });
    const renamed = (key: string): string => destPrefix + key.slice(prefix.length);
    let copied = 0;

    /** Returns the revision of the copy. */
    const copyKeys = async (): Promise<number> => {
      const pages = new Pages(source, range, { keysOnly: false });
      for await (const { key, value } of pages.items((row) => decode(KeyValue, row))) {
        await target.call(rpcs.KVPut, { key: renamed(key), value }, { isRepeatable: true });
        copied++;
      }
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
      // Revision 1 is the empty store, so etcdctl copies all keys for it, too.
      const reached = firstRevision > 1 ? 0 : await copyKeys();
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

function operationOf(isDelete: boolean, key: string, value: Uint8Array): RequestOp {
  return {
    request: isDelete
      ? { kind: "requestDeleteRange", value: DeleteRangeRequest.create({ key }) }
      : { kind: "requestPut", value: PutRequest.create({ key, value }) },
  };
}
