import type { Server } from "../../member/server.ts";
import { type Route, textAnswer } from "../rpc/plain-http.ts";
import { CPU_PROFILER, HEAP_PROFILER, type Profiler, record, secondsOf } from "./profiler.ts";
import { debugVariables } from "./variables.ts";

const JSON_HEADERS = { "content-type": "application/json; charset=utf-8" };

const INDEX = `Profiles of this member, for the developer tools of Chrome and for speedscope.app:

/debug/pprof/profile?seconds=30   CPU time; save it as FILE.cpuprofile
/debug/pprof/heap?seconds=30      memory allocated meanwhile and still in use; save it as FILE.heapprofile
/debug/pprof/cmdline              the command line, without secrets
`;

/** The endpoints for debugging. Those with profiles exist only with `profilesUntil`, which ends the recording. */
export function debugRoutes(
  server: Server,
  publicFlags: readonly string[],
  profilesUntil: AbortSignal | undefined,
): ReadonlyMap<string, Route> {
  // The other arguments of the process are not shown. They may be those of a program that embeds this member.
  const commandLine = [process.argv[1] ?? process.argv0, ...publicFlags];
  const routes = new Map<string, Route>([
    ["/debug/vars", async () => ({ status: 200, headers: JSON_HEADERS, body: debugVariables(server, commandLine) })],
  ]);
  if (profilesUntil === undefined) return routes;
  routes.set("/debug/pprof/", async () => textAnswer(200, INDEX));
  routes.set("/debug/pprof/cmdline", async () => textAnswer(200, commandLine.join("\0")));
  routes.set("/debug/pprof/profile", recorded(CPU_PROFILER, profilesUntil));
  routes.set("/debug/pprof/heap", recorded(HEAP_PROFILER, profilesUntil));
  return routes;
}

function recorded(profiler: Profiler, end: AbortSignal): Route {
  return async (query, { signal }) => {
    const body = await record(profiler, secondsOf(query.get("seconds")), AbortSignal.any([signal, end]));
    if (body !== undefined) return { status: 200, headers: JSON_HEADERS, body };
    return textAnswer(503, "another profile of this kind is being recorded: try again later\n");
  };
}
