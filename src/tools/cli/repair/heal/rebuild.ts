import { inspectLevelBackend } from "../../../../../storage/store/level-backend.ts";
import { hexId } from "../../../../api/ids.ts";
import { refuseEtcdData } from "../../../../server/datadir/etcd/etcd-refusal.ts";
import { changeAsOwner } from "../../../../server/datadir/files/run-by-root.ts";
import { type Rebuilt, rebuildState } from "../../../../server/recovery/heal/rebuild.ts";
import type { RunWithStores } from "../../command.ts";
import { clientFlagsOf, loginAdvice, openSession } from "../../connection/cluster-access.ts";
import { whyUntimely } from "../../connection/own-certificate.ts";
import { configOf } from "../../data/member-config.ts";
import { checkedUsage, messageOf, refuseArguments, UsageError } from "../../failure.ts";
import { openSource } from "./rebuild-source.ts";

export const rebuild: RunWithStores = async ({ args, flags, deps }) => {
  refuseArguments(args);
  if (!flags.isGiven("data-dir") || !flags.isGiven("endpoints"))
    throw new UsageError("--data-dir and --endpoints are required");
  const clientFlags = checkedUsage(() => clientFlagsOf(flags));
  const endpoints = flags
    .text("endpoints")
    .split(",")
    .map((endpoint) => endpoint.trim());
  const { session, readAccess } = openSession(clientFlags, deps);
  try {
    const access = await readAccess();
    const untimely = await whyUntimely(await access.secureContext());
    const warn = (text: string): void => deps.err(`warning: ${text}\n`);
    if (untimely !== undefined) warn(untimely);
    const sources = await Promise.all(endpoints.map((endpoint) => openSource(session, endpoint, access, warn)));
    const config = configOf(flags.givenOf(["data-dir", "wal-dir", "wal-segment-bytes"]));
    await refuseEtcdData(deps.readOnlyDisk, config);
    const rebuilt = await changeAsOwner(config, warn, () =>
      rebuildState(config, sources, {
        disk: deps.disk,
        openBackend: deps.openBackend,
        openStore: (path) => inspectLevelBackend(path, true),
        discardsOwnData: flags.bool("discard-own-data"),
        say: (text) => deps.err(`${text}\n`),
        signal: deps.interruption(),
        time: deps.wallTime().replaceAll(/[-:]|\.\d+/g, ""),
      }),
    );
    deps.out(resultOf(rebuilt));
    return 0;
  } catch (error) {
    const message = messageOf(error);
    deps.err(`Not rebuilt: ${message}${loginAdvice(message)}\n`);
    return 1;
  } finally {
    session.close();
  }
};

function resultOf({ memberId, from, point, startsAnew, aside }: Rebuilt): string {
  return [
    `Member ${hexId(memberId)} has the state of ${from} at entry ${point.index}, term ${point.term}.`,
    startsAnew ? "Its log restarts after that entry." : "Its log continues after that entry.",
    ...(aside.length === 0 ? [] : [`The damaged store was renamed to ${aside.join(" and ")}.`]),
    "Start the member as usual.",
    "",
  ].join("\n");
}
