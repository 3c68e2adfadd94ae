import { parseArgs } from "node:util";
import { inspectLevelBackend } from "../../storage/store/level-backend.ts";
import { WalDamagedError } from "../../storage/wal/wal.ts";
import { hexId } from "../api/ids.ts";
import { type Config, parseConfig } from "../config/config.ts";
import { ConfigError } from "../config/flag-values.ts";
import { refuseEtcdData } from "../datadir/etcd/etcd-refusal.ts";
import { type Rebuilt, rebuildState, type StateSource } from "../datadir/rebuild.ts";
import { memberDirOf } from "../datadir/state-files.ts";
import { outgoingTls } from "../platform/tls/outgoing.ts";
import type { TlsConfig } from "../platform/tls/tls-config.ts";
import { TlsFiles } from "../platform/tls/tls-files.ts";
import { type Login, loginAdvice, loginOf } from "./login.ts";
import { createProgress } from "./progress.ts";
import type { SubcommandDeps } from "./subcommand.ts";

const USAGE = `Usage: quorate rebuild --data-dir DIR --endpoints URL[,URL]

  Repairs a stopped member whose state store is damaged or missing. The state
  comes from another member of its cluster, which must be running. The log of
  the stopped member must be intact and is kept. The damaged store is renamed,
  not deleted. A store that has more data than the other member is not replaced.

  --data-dir          the member's data directory
  --wal-dir           its log, if that is elsewhere
  --endpoints         client URLs of other members, which are tried in turn
  --cacert            trusted authorities (PEM) of https:// endpoints
  --cert, --key       client certificate (PEM) for them, and its private key
  --user              NAME:PASSWORD of root, while authentication is enabled
  --wal-segment-bytes the value with which the member is started
  --discard-own-data  replace the store even if it has data that the other lacks
  --help              print this and exit
`;

/** Resolves with the exit code. */
export async function rebuild(words: readonly string[], deps: SubcommandDeps): Promise<number> {
  let parsed: Parsed | "help";
  try {
    parsed = parse(words);
  } catch (error) {
    deps.err(`${error instanceof Error ? error.message : error}\n\n${USAGE}`);
    return 2;
  }
  if (parsed === "help") {
    deps.out(USAGE);
    return 0;
  }
  const { endpoints, tls, login, discardsOwnData, flags } = parsed;
  const sources: StateSource[] = [];
  try {
    const { client } = new TlsFiles(tls, createProgress(deps.err, deps.now).log).current();
    sources.push(...endpoints.split(",").map((endpoint) => deps.openSource(endpoint.trim(), client, login)));
    const config = configOf(flags);
    await refuseEtcdData(deps.readOnlyDisk, config);
    const walOptions = { segmentBytes: config.walSegmentBytes };
    const rebuilt = await rebuildState({ memberDir: memberDirOf(config), walDir: config.walDir, walOptions }, sources, {
      disk: deps.disk,
      openBackend: deps.openBackend,
      openStore: inspectLevelBackend,
      discardsOwnData,
      say: (text) => deps.err(`${text}\n`),
      signal: deps.interruption(),
      time: deps.wallTime().replaceAll(/[-:]|\.\d+/g, ""),
    });
    deps.out(resultOf(rebuilt));
    return 0;
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    const what = error instanceof WalDamagedError ? "the log is damaged, which rebuild cannot repair.  " : "";
    deps.err(`Not rebuilt: ${what}${message}${loginAdvice(message)}\n`);
    return 1;
  } finally {
    for (const source of sources) source.close();
  }
}

interface Parsed {
  readonly endpoints: string;
  readonly tls: TlsConfig;
  readonly login: Login | undefined;
  readonly discardsOwnData: boolean;
  /** The other flags. A member has them, too. */
  readonly flags: readonly string[];
}

function parse(words: readonly string[]): Parsed | "help" {
  const text = { type: "string" } as const;
  const { values } = parseArgs({
    args: [...words],
    options: {
      "data-dir": text,
      "wal-dir": text,
      "wal-segment-bytes": text,
      endpoints: text,
      cacert: text,
      cert: text,
      key: text,
      user: text,
      "discard-own-data": { type: "boolean" },
      help: { type: "boolean", short: "h" },
    },
  });
  const { help, endpoints, cacert, cert, key, user, "discard-own-data": discardsOwnData = false, ...places } = values;
  if (help === true) return "help";
  if (places["data-dir"] === undefined || endpoints === undefined) {
    throw new Error("--data-dir and --endpoints are required");
  }
  if ((cert === undefined) !== (key === undefined)) throw new Error("--cert and --key are only useful together");
  const file = (flag: string, path: string | undefined) => (path === undefined ? undefined : { flag, path });
  const tls = outgoingTls({ trustedCa: file("cacert", cacert), cert: file("cert", cert), key: file("key", key) });
  const login = loginOf(user);
  return {
    endpoints,
    tls,
    login,
    discardsOwnData,
    flags: Object.entries(places).map(([name, value]) => `--${name}=${value}`),
  };
}

function configOf(flags: readonly string[]): Config {
  const parsed = parseConfig(flags, {}, () => "");
  if (parsed.kind !== "run") throw new ConfigError(`no directories in ${flags.join(" ")}`);
  return parsed.config;
}

function resultOf({ memberId, from, point, startsAnew, aside }: Rebuilt): string {
  return [
    `Member ${hexId(memberId)} has the state of ${from} at entry ${point.index}, term ${point.term}.`,
    startsAnew ? "Its log restarts after that entry." : "Its log continues after that entry.",
    ...(aside === undefined ? [] : [`The damaged store was renamed to ${aside}.`]),
    "Start the member as usual.",
    "",
  ].join("\n");
}
