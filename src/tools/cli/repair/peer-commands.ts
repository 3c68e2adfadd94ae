/** The command lines of `quorate force-new-cluster` and `quorate set-voters`. Both talk to the peer ports, with the flags of any member. */
import { readFileSync } from "node:fs";
import { createProgress } from "../../../platform/logging/progress.ts";
import { createNodeEnv } from "../../../platform/node-env.ts";
import { TlsFiles } from "../../../platform/tls/tls-files.ts";
import { ThreadedArchive } from "../../../server/archive/thread/threaded-archive.ts";
import { readIdentities } from "../../../server/config/archive.ts";
import { configOf } from "../../../server/config/command-line.ts";
import type { Config } from "../../../server/config/config.ts";
import { flagOf } from "../../../server/config/flags.ts";
import { Channel } from "../../../server/lifecycle/joining/channel.ts";
import { peerAccess } from "../../../server/peer-access.ts";
import type { Run } from "../command.ts";
import type { Terminal } from "../deps.ts";
import type { Flags } from "../flags.ts";
import { setVoters } from "../members/set-voters.ts";
import { askOnce } from "../terminal/ask-once.ts";
import { recover } from "./force/force-command.ts";
import { checkSyntax } from "./member-commands.ts";

export const runForceNewCluster: Run = async (invocation) => {
  const { args, flags, deps } = invocation;
  checkSyntax(invocation);
  const config = configOf(args, readFileSync);
  if (config === undefined) return Number(process.exitCode ?? 0);
  const peers = openPeers(
    config,
    deps,
    ". Without that flag, stop the member and run `quorate restore` with its settings",
  );
  const skipsArchived = flags.bool("skip-archived-writes");
  const identities = readIdentities("archive-identity-file", skipsArchived ? undefined : config.archive?.identityFile);
  await recover({
    ...peers,
    archive: config.archive && new ThreadedArchive({ place: config.archive.place, recipients: [], identities }),
    archiveIntervalMs: config.archive?.intervalMs,
    askOnce: askOnce(deps),
    isLossConfirmed: flags.bool("confirm-lost"),
    keepsRevision: flags.bool("keep-revision"),
    overridesLife: flags.bool("even-if-alive"),
    skipsArchived,
    voters: votersOf(flags),
  });
  return 0;
};

export const runSetVoters: Run = async (invocation) => {
  const { args, flags, deps } = invocation;
  checkSyntax(invocation);
  const config = configOf(args, readFileSync);
  if (config === undefined) return Number(process.exitCode ?? 0);
  const peers = openPeers(config, deps);
  const names = votersOf(flags);
  if (names === undefined) throw new Error("name the voters, as in --voters m1,m2,m3");
  await setVoters({ ...peers, names });
  return 0;
};

/** `withoutJoin` ends the error for a member that lacks --join. */
function openPeers(config: Config, { out, err, now }: Terminal, withoutJoin = "") {
  if (config.isDrill)
    throw new Error(`${config.dataDir} has the data of a drill, which takes writes without this command`);
  if (config.join === undefined)
    throw new Error(`this command needs the settings of a member with --join${withoutJoin}`);
  const env = createNodeEnv();
  const access = peerAccess(config, env, new TlsFiles(config.peerTls, createProgress(err, now).log));
  const isAdvertised =
    String(config.settings["initial-advertise-peer-urls"]) !== flagOf("initial-advertise-peer-urls").fallback;
  return {
    env,
    channel: new Channel({ env, ...access }, () => undefined),
    urls: [...config.join.founders, ...(isAdvertised ? config.advertisePeerUrls : [])],
    say: (line: string) => out(`${line}\n`),
  };
}

/** An empty value is one empty name, which is refused. It must not stand for the default. */
function votersOf({ given }: Flags): string[] | undefined {
  const names = given.get("voters")?.split(",");
  return names?.map((name) => name.trim());
}
