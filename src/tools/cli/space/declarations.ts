/** `defrag` works on running members or on a data directory. The code for the directory is in local.js. */

import { type Command, type Invocation, withStores } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import { flag } from "../flags.ts";
import { clusterFlag, dataFlags } from "../shared-flags.ts";
import { defragRunning } from "./defrag-running.ts";

const defragStopped = withStores(async () => (await import("./defrag-stopped.ts")).defrag);

export const defrag: Command = {
  args: "[DATA-DIR]",
  about: "free unused disk space of running or stopped members",
  notes: [
    "With DATA-DIR, it works on the state store of a stopped member, and prints the",
    "size before and after. A running member also frees the space by itself.",
  ],
  flags: [clusterFlag, flag("data-dir", "the same as DATA-DIR", "text"), ...dataFlags],
  examples: ["--cluster", "/var/lib/quorate"],
  run: (invocation) => (isForDirectory(invocation) ? defragStopped : onCluster(defragRunning))(invocation),
};

/** Scripts for etcdctl can have `--cluster true`. */
const isForDirectory = ({ program, args, flags }: Invocation): boolean =>
  program === "etcdutl" ||
  (program === "quorate" ? flags.isGiven("data-dir") : flags.text("data-dir") !== "") ||
  args.some((word) => word !== "true" || !flags.bool("cluster"));
