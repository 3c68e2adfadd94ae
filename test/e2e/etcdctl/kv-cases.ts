import { rpcs } from "../../../proto/generated/services.ts";
import type { Subcommands } from "./command.ts";
import { joinedResponses, repeatedProgress } from "./masks.ts";
import type { Side } from "./side.ts";

const app = (side: Side): Promise<void> => side.put("app/b=2", "app/a=3", "app/c=1", "app/d=5", "app/e=4");
const doomed = (side: Side): Promise<void> => side.put("d/a=1", "d/b=2", "d/c=3");

const TXN = `value("t/a") = "1"
version("t/a") > "0"
create("t/a") < "100000"
mod("t/a") != "1"

put t/b "two words"
get t/b
del t/c

put t/b no

`;

/** Sets `$now` to the current revision. */
async function note(side: Side): Promise<void> {
  side.words.set("now", String(await side.revision()));
}

export const kv: Subcommands = {
  put: [
    "put a 1",
    "put a 2 --prev-kv",
    { words: "put leased x --lease=$lease", before: (side) => side.lease() },
    "put leased y --ignore-lease",
    "put leased --ignore-value --prev-kv",
    { words: "put piped", input: "from standard input" },
    "put a x --lease=123456",
    "put none --ignore-value",
    { words: ["put", "", "x"] },
  ],
  get: [
    { words: "get app/a", before: app },
    "get app/ --prefix",
    "get app/b app/d",
    "get app/d --from-key --limit=2",
    "get app/ --prefix --limit=2",
    "get app/ --prefix --keys-only",
    "get app/ --prefix --count-only",
    "get app/ --prefix --sort-by=VALUE --order=DESCEND",
    "get app/ --prefix --sort-by=MODIFY",
    "get app/ --prefix --sort-by=CREATE --order=DESCEND --limit=3",
    "get app/ --prefix --print-value-only --hex",
    "get a --consistency=s",
    "get a --rev=2",
    "get app/none",
    "get a --rev=1000000",
  ],
  del: [
    { words: "del d/a", before: doomed },
    "del d/a",
    "del d/b d/c --prev-kv",
    { words: "del d/ --prefix --prev-kv", before: doomed },
    { words: "del zz/ --from-key", before: (side) => side.put("zz/a=1", "zz/b=2") },
    { words: ["del", ""] },
  ],
  txn: [
    { words: "txn", input: TXN, before: (side) => side.put("t/a=1", "t/c=1") },
    { words: "txn", input: TXN, before: (side) => side.put("t/a=2") },
    { words: "txn --interactive", input: TXN },
    { words: "txn", input: "\n\nput t/a 1\nput t/a 2\n\n\n" },
  ],
  compaction: [
    { words: "compaction $now", before: (side) => side.put("c=1", "c=2").then(() => note(side)) },
    "compaction $now",
    { words: "compaction $now --physical", before: (side) => side.put("c=3").then(() => note(side)) },
    "get c --rev=2",
    "compaction 1000000",
  ],
};

/** Sets `$from` to the first revision of a history of w/x that ends with the value "end". */
async function history(side: Side): Promise<void> {
  // So that the previous pair of the first event does not come from the last history.
  await side.client.unary(rpcs.KVDeleteRange, { key: "w/", rangeEnd: "w0" });
  side.words.set("from", String((await side.revision()) + 1));
  await side.put("w/x=1", "w/y=2", "w/x=3");
  await side.client.unary(rpcs.KVDeleteRange, { key: "w/x" });
  await side.put("w/x=end");
}

/** The value "end" in each format, with the text that follows it. */
const END = /(?<!")end(?!")|ZW5k|"end"\n"Lease" : 0\n/;

const PROGRESS = /progress notify: \d+\n/;

const ECHOED = /^\d+ "(?:PUT|DELETE)" .*\n/gm;

export const watch: Subcommands = {
  watch: [
    { words: "watch w/x --rev=$from", before: history, until: END, mask: joinedResponses },
    { words: "watch w/ --prefix --rev=$from --prev-kv", until: END, mask: joinedResponses },
    { words: "watch w/x w/y --rev=$from", until: END, mask: joinedResponses },
    {
      words: [
        ...["watch", "w/x", "--rev=$from", "--", "sh", "-c"],
        "echo $ETCD_WATCH_REVISION $ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY $ETCD_WATCH_VALUE",
      ],
      until: /"PUT" "w\/x" "end"/,
      // The command runs after each response, so its lines can be between the events.
      formats: ["simple", "json", "fields"],
      mask: (text) => joinedResponses(text.replace(ECHOED, "")) + text.match(ECHOED),
    },
    { words: "watch --interactive", input: "watch w/x --rev=$from\n", until: END, mask: joinedResponses },
    { words: "watch w/x --progress-notify", until: PROGRESS, formats: ["simple"], mask: repeatedProgress },
    {
      words: "watch --interactive",
      input: "watch w/x\nprogress\n",
      until: PROGRESS,
      formats: ["simple"],
      mask: repeatedProgress,
    },
    "watch w/x --rev=1",
  ],
};
