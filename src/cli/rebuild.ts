import { parseArgs } from "node:util";
import { inspectLevelBackend } from "../../storage/store/level-backend.ts";
import { hexId } from "../api/ids.ts";
import { refuseEtcdData } from "../datadir/etcd/etcd-refusal.ts";
import { changeAsOwner } from "../datadir/files/run-by-root.ts";
import { type Rebuilt, rebuildState } from "../datadir/repair/rebuild.ts";
import { createProgress } from "../platform/logging/progress.ts";
import { ACCESS_FLAGS, checkAccessFlags, loginAdvice } from "./cluster-access.ts";
import { configOf, HELP, ownCommand, TEXT } from "./command-line.ts";
import { examplesOf } from "./etcdctl/catalog.ts";
import { messageOf } from "./etcdctl/failure.ts";
import { Flags, readEnvironment } from "./etcdctl/flags.ts";
import { globalFlags } from "./etcdctl/global-flags.ts";
import { Input } from "./etcdctl/input.ts";
import { accessOf, Session } from "./etcdctl/session.ts";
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

/** A cluster that needs a repair may be slow, so these are longer than for other commands. */
const TIME_LIMITS = { "command-timeout": "10s", "keepalive-timeout": "10s" };

export const rebuild = ownCommand(USAGE, parse, async ({ endpoints, clientFlags, discardsOwnData, flags }, deps) => {
  const sessionDeps = { input: new Input(() => process.stdin, deps.out), log: createProgress(deps.err, deps.now).log };
  const session = new Session(clientFlags, sessionDeps);
  try {
    // Only the scheme of an endpoint turns on TLS.
    const access = { ...(await accessOf(clientFlags, sessionDeps, "")), isSecure: false };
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
  checkAccessFlags({ user, cert, key });
  const clientFlags = clientFlagsOf({ user, cacert, cert, key, ...TIME_LIMITS });
  return { endpoints: endpoints.split(",").map((endpoint) => endpoint.trim()), clientFlags, discardsOwnData, flags };
}

/** Credentials that the command line lacks come from the environment. */
function clientFlagsOf(given: Readonly<Record<string, string | undefined>>): Flags {
  const flags = new Flags(globalFlags);
  for (const flag of globalFlags) {
    const value = given[flag.name];
    if (value !== undefined) flags.set(flag, value);
  }
  const login = flags.isGiven("user") ? [] : ["user", "password", "auth-jwt-token"];
  const credentials = globalFlags.filter(({ name }) => ["cacert", "cert", "key", ...login].includes(name));
  readEnvironment(flags, credentials);
  return flags;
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
