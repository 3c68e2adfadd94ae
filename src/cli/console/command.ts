import { once } from "node:events";
import { doctorFlags } from "../doctor/flags.ts";
import { doctorOptions } from "../doctor/options.ts";
import type { Action, Call } from "../etcdctl/command.ts";
import { badArguments } from "../etcdctl/failure.ts";
import { parseFlags } from "../etcdctl/flags.ts";
import { globalFlags } from "../etcdctl/global-flags.ts";
import { quotedText } from "../etcdctl/go-text.ts";
import { Session } from "../etcdctl/session.ts";
import { openBrowser } from "./browser.ts";
import { Sampler } from "./cluster/sampler.ts";
import { Checkups } from "./health.ts";
import { OpenCluster } from "./open-cluster.ts";
import { startServer } from "./server.ts";

export const serveConsole: Action = async (call) => {
  const { flags, deps } = call;
  const port = flags.isGiven("port") ? Number(flags.number("port")) : undefined;
  if (port !== undefined && (port < 0 || port > 65_535)) throw badArguments("--port must be between 0 and 65535");
  const clusters: OpenCluster[] = [];
  try {
    const sessions = sessionsOf(call);
    for (const { name, session, flags } of sessions) {
      const [first] = await session.addresses;
      if (first === undefined) throw badArguments("--endpoints names no address");
      // The question for a password does not name its cluster.
      if (sessions.length > 1 && flags.text("user") !== "") deps.err(`Login for the cluster ${name ?? first}\n`);
      const options = doctorOptions(flags, call.program);
      const cluster = new OpenCluster(name ?? first, session, await session.open(), options);
      const isTwice = clusters.some((other) => other.name === cluster.name);
      clusters.push(cluster);
      if (isTwice) throw badArguments(`two clusters have the name ${quotedText(cluster.name)}`);
    }
    const interrupted = deps.interruption();
    const server = await startServer(clusters, port);
    // The first examination runs while the browser starts.
    for (const cluster of clusters) cluster.kept(Checkups);
    for (const cluster of clusters) cluster.kept(Sampler);
    deps.out(`The console is at ${server.url}\nThis address has your permissions: do not share it. Ctrl-C ends it.\n`);
    const removeFile = flags.bool("no-browser") ? undefined : openBrowser(server.url, deps.err);
    if (!interrupted.aborted) await once(interrupted, "abort");
    removeFile?.();
    await server.close();
  } finally {
    for (const cluster of clusters) cluster.close();
  }
};

/** A further cluster inherits nothing, so that a password never goes to a cluster for which it was not meant. */
function sessionsOf({ args, beforeDashes = args.length, flags, session, input, log }: Call) {
  const groups: string[][] = beforeDashes < args.length ? [[]] : [];
  for (const word of args.slice(beforeDashes)) {
    if (word === "--") groups.push([]);
    else groups.at(-1)?.push(word);
  }
  const further = groups.map((words) => {
    const parsed = parseFlags([...globalFlags, ...doctorFlags], words);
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
