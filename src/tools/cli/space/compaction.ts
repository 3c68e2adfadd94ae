import { rpcs } from "../../../../proto/generated/services.ts";
import type { Command } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import { onlyArgument } from "../failure.ts";
import { flag } from "../flags.ts";
import { clamped, parseInt64 } from "../terminal/go-text.ts";

export const compaction: Command = {
  args: "REVISION",
  about: "delete the history before a revision",
  flags: [flag("physical", "wait until the space is free")],
  examples: ["120"],
  run: onCluster(async ({ args, flags, session, deps }) => {
    const revision = parseInt64(onlyArgument(args, "compaction command needs 1 argument"));
    const request = { revision: clamped(revision), physical: flags.bool("physical") };
    await (await session.connection).call(rpcs.KVCompact, request);
    deps.out(`compacted revision ${revision}\n`);
  }),
};
