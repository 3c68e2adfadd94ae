import { abortable } from "../../platform/abortable.ts";
import type { Action, Call } from "../cli/connection/on-cluster.ts";
import { Session } from "../cli/connection/session.ts";
import { badArguments } from "../cli/failure.ts";
import { parseFlags } from "../cli/flags.ts";
import { archiveFlags, doctorFlags } from "../cli/monitor/declarations.ts";
import { globalFlags } from "../cli/shared-flags.ts";
import { quotedText } from "../cli/terminal/go-text.ts";
import { doctorOptions } from "../doctor/options.ts";
import { openBrowser } from "./browser.ts";
import { Members } from "./cluster/members.ts";
import { Checkups } from "./health.ts";
import { OpenCluster, type OpenPast } from "./open-cluster.ts";
import { recordOwnAddresses } from "./own-addresses.ts";
import { untilRestored } from "./restore.ts";
import { startServer } from "./server.ts";

export const serveConsole: Action = async (call) => {
  const { flags, deps } = call;
  const port = flags.isGiven("port") ? Number(flags.number("port")) : undefined;
  if (port !== undefined && (port < 0 || port > 65_535)) throw badArguments("--port must be between 0 and 65535");
  recordOwnAddresses();
  const clusters: OpenCluster[] = [];
  try {
    const sessions = sessionsOf(call);
    if (sessions.some((each) => each.flags.text("archive") !== "")) await deps.loadStores();
    for (const { name, session, flags } of sessions) {
      const [first] = await session.addresses;
      if (first === undefined) throw badArguments("--endpoints names no address");
      // The question for a password does not name its cluster.
      if (sessions.length > 1 && flags.text("user") !== "") deps.err(`Login for the cluster ${name ?? first}\n`);
      const options = doctorOptions(flags, call.program);
      const cluster = new OpenCluster(name ?? first, session, await session.open(), options, archiveOf(flags, deps));
      const isTwice = clusters.some((other) => other.name === cluster.name);
      clusters.push(cluster);
      if (isTwice) throw badArguments(`two clusters have the name ${quotedText(cluster.name)}`);
    }
    const interrupted = deps.interruption();
    const server = await startServer(clusters, port);
    // The first examination runs while the browser starts.
    const observing = clusters.map((_, at) => observe(clusters, at, interrupted));
    deps.out(`The console is at ${server.url}\nThis address has your permissions: do not share it. Ctrl-C ends it.\n`);
    const removeFile = flags.bool("no-browser") ? undefined : openBrowser(server.url, deps.err);
    await Promise.all(observing).finally(() => {
      removeFile?.();
      return server.close();
    });
  } finally {
    for (const cluster of clusters) cluster.close();
  }
};

function archiveOf(flags: Call["flags"], deps: Call["deps"]): OpenPast | undefined {
  const source = flags.text("archive");
  if (source === "") return undefined;
  return (time, signal) => {
    const flag = (name: string): string => (name === "to-time" ? time : name === "to-revision" ? "" : flags.text(name));
    return deps.openPast({ source, flag }, deps, signal);
  };
}

/** Runs until the interruption. A restored cluster is opened again, so that nothing of its former data stays in the console. */
async function observe(clusters: OpenCluster[], at: number, interrupted: AbortSignal): Promise<void> {
  for (;;) {
    const cluster = clusters[at] as OpenCluster;
    cluster.kept(Checkups);
    cluster.kept(Members);
    try {
      await abortable(untilRestored(cluster), interrupted);
    } catch (error) {
      if (interrupted.aborted) return;
      throw error;
    }
    const { name, session, doctorOptions, openPast } = cluster;
    cluster.close();
    clusters[at] = new OpenCluster(name, session, await session.open(), doctorOptions, openPast, Date.now());
  }
}

/** A further cluster inherits nothing, so that a password never goes to a cluster for which it was not meant. */
function sessionsOf({ args, beforeDashes = args.length, flags, session, input, log }: Call) {
  const groups: string[][] = beforeDashes < args.length ? [[]] : [];
  for (const word of args.slice(beforeDashes)) {
    if (word === "--") groups.push([]);
    else groups.at(-1)?.push(word);
  }
  const further = groups.map((words) => {
    const parsed = parseFlags([...globalFlags, ...archiveFlags, ...doctorFlags], words, { isStrict: true });
    if (parsed === undefined || !(parsed.flags.isGiven("endpoints") || parsed.flags.isGiven("discovery-srv"))) {
      throw badArguments("each cluster after -- needs its own --endpoints");
    }
    return { name: nameIn(parsed.args), flags: parsed.flags, session: new Session(parsed.flags, { input, log }) };
  });
  return [{ name: nameIn(args.slice(0, beforeDashes)), flags, session }, ...further];
}

function nameIn(args: readonly string[]): string | undefined {
  if (args.length > 1) throw badArguments("a cluster has one name. Further clusters follow after --");
  return args[0] || undefined;
}
