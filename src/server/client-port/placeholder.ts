/** The placeholder answers at the client port until the member can serve a request. It only tells the member's state. */
import { rpcs } from "../../../proto/generated/services.ts";
import { Code, NotReady } from "../../api/errors.ts";
import { type AnyHandler, type Rpc, stream, unary } from "../../api/rpc.ts";
import { type MemberState, stateText } from "../../platform/member-state.ts";
import type { ClientAddresses } from "./client-listener.ts";
import { splitTarget } from "./request-target.ts";
import { type PlainHandler, textAnswer } from "./rpc/plain-http.ts";

/** The member is alive, so that no probe ends it. It has no metrics, because alert rules must count it as down. */
export function placeholderRoutes(state: MemberState): PlainHandler {
  return async ({ target }) => {
    const [path] = splitTarget(target);
    if (/^\/livez(\/|$)/.test(path)) return textAnswer(200, "ok\n");
    if (path === "/health" && !meansReady(target))
      return textAnswer(200, JSON.stringify({ health: "true", reason: "" }));
    const reason = stateText(state);
    return textAnswer(503, `${path === "/health" ? JSON.stringify({ health: "false", reason }) : reason}\n`);
  };
}

export function placeholderServices(state: MemberState): AnyHandler[] {
  const refuse = (): never => {
    throw new NotReady(Code.Unavailable, `etcdserver: ${stateText(state)}`);
  };
  return (Object.values(rpcs) as Rpc<unknown, unknown>[]).map((rpc) =>
    rpc.stream === "unary" ? unary(rpc, refuse) : stream(rpc, refuse),
  );
}

/** These servers end when the member takes over. A request on a kept connection could fail at that moment. */
export function withoutKeepAlive(servers: ClientAddresses[]): ClientAddresses[] {
  for (const { http } of servers)
    http?.prependListener("request", (_, response) => response.setHeader("connection", "close"));
  return servers;
}

/** Whether scripts and probes conclude from a success of this request that the member is ready. */
export function meansReady(target: string): boolean {
  const [path, query] = splitTarget(target);
  if (path === "/health") return new URLSearchParams(query.slice(1)).get("serializable") !== "true";
  return /^\/(version|readyz)(\/|$)/.test(path);
}
