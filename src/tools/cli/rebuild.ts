import { parseArgs } from "node:util";
import { inspectLevelBackend } from "../../../storage/store/level-backend.ts";
import { hexId } from "../../api/ids.ts";
import { refuseEtcdData } from "../../server/datadir/etcd/etcd-refusal.ts";
import { changeAsOwner } from "../../server/datadir/files/run-by-root.ts";
import { type Rebuilt, rebuildState } from "../../server/datadir/repair/rebuild.ts";
import { ACCESS_FLAGS, clientFlagsOf, loginAdvice, openSession } from "./cluster-access.ts";
import { configOf, HELP, ownCommand, TEXT } from "./command-line.ts";
import { examplesOf } from "./etcdctl/catalog.ts";
import { messageOf } from "./etcdctl/failure.ts";
import { whyUntimely } from "./own-certificate.ts";
import { openSource } from "./rebuild-source.ts";

const USAGE = `Usage: quorate rebuild --data-dir DIR --endpoints URL[,URL]

  Repairs a stopped member like quorate heal, but takes the whole state of a
  running member that you choose, through its client URL. It needs a leader only
  if the log cannot be kept. The damaged store is renamed, not deleted. A store
  that has more data than the other member is not replaced.

${examplesOf(["rebuild"])}

  --data-dir          the member's data directory
  --wal-dir           its log, if that is elsewhere
  --endpoints         client URLs of other members, which are tried in turn
  --cacert            CA bundle (PEM) for https:// endpoints
  --cert, --key       client certificate (PEM) for them, and its private key
  --user              NAME:PASSWORD of root, while authentication is enabled
  --wal-segment-bytes the value with which the member is started
  --discard-own-data  replace the store even if it has data that the other lacks
  --help              print this and exit

  ETCDCTL_USER, ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY stand in for flags
  that are not given.
`;

export const rebuild = ownCommand(USAGE, parse, async ({ endpoints, clientFlags, discardsOwnData, flags }, deps) => {
  const { session, readAccess } = openSession(clientFlags, deps);
  try {
    const access = await readAccess();
    const untimely = await whyUntimely(await access.secureContext());
    const warn = (text: string): void => deps.err(`warning: ${text}\n`);
    if (untimely !== undefined) warn(untimely);
    const sources = await Promise.all(endpoints.map((endpoint) => openSource(session, endpoint, access, warn)));
    const config = configOf(flags);
    await refuseEtcdData(deps.readOnlyDisk, config);
    const rebuilt = await changeAsOwner(config, warn, () =>
      rebuildState(config, sources, {
        disk: deps.disk,
        openBackend: deps.openBackend,
        openStore: (path) => inspectLevelBackend(path, true),
        discardsOwnData,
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
});

function parse(args: string[]) {
  const memberFlags = { "data-dir": TEXT, "wal-dir": TEXT, "wal-segment-bytes": TEXT };
  const options = { ...memberFlags, ...ACCESS_FLAGS, "discard-own-data": { type: "boolean" }, help: HELP } as const;
  const { values } = parseArgs({ args, options });
  const { help, endpoints, cacert, cert, key, user, "discard-own-data": discardsOwnData = false, ...flags } = values;
  if (help === true) return "help";
  if (flags["data-dir"] === undefined || endpoints === undefined) {
    throw new Error("--data-dir and --endpoints are required");
  }
  const clientFlags = clientFlagsOf({ user, cacert, cert, key });
  return { endpoints: endpoints.split(",").map((endpoint) => endpoint.trim()), clientFlags, discardsOwnData, flags };
}

function resultOf({ memberId, from, point, startsAnew, aside }: Rebuilt): string {
  return [
    `Member ${hexId(memberId)} has the state of ${from} at entry ${point.index}, term ${point.term}.`,
    startsAnew ? "Its log restarts after that entry." : "Its log continues after that entry.",
    ...(aside.length === 0 ? [] : [`The damaged store was renamed to ${aside.join(" and ")}.`]),
    "Start the member as usual.",
    "",
  ].join("\n");
}
