import type { Socket } from "node:net";
import type { Server } from "../member/server.ts";
import type { Env, Timer } from "../platform/env.ts";
import { parseAddress } from "../platform/network/address.ts";
import type { ClientListener } from "./client-listener.ts";

/**
 * A balancer needs some seconds to notice that a member is not ready, so a client can come back. After that time, a balancer may have
 * no ready member at all, and a client that lost its connection would get no new one.
 */
const RENEWALS = 3;

interface Options {
  readonly env: Env;
  readonly electionMs: number;
  readonly stopping: AbortSignal;
}

/**
 * When the member gets stuck, the clients that have come through a balancer get a new connection for their next calls. Running calls
 * and streams go on.
 */
export function moveBalancedClients(
  { service, state }: Pick<Server, "service" | "state">,
  clients: Pick<ClientListener, "renewConnections">,
  { env, electionMs, stopping }: Options,
): void {
  let timer: Timer | undefined;
  const renew = (times: number): void => {
    timer?.cancel();
    if (service.absence === undefined || stopping.aborted) return;
    const clientUrls = state.cluster.members().map(({ clientURLs }) => clientURLs);
    clients.renewConnections(balancedAmong(clientUrls));
    if (times > 1) timer = env.setTimer(() => renew(times - 1), electionMs);
  };
  service.onSendAway(() => renew(RENEWALS));
  stopping.addEventListener("abort", () => timer?.cancel());
}

/**
 * Returns a function that says whether a new connection of a client may lead to another member. That is not so if the client has
 * dialed the address of the socket, or a name that only one member advertises. This can be another member, because older Go clients name
 * their first endpoint on all connections.
 */
export function balancedAmong(clientUrls: readonly (readonly string[])[]) {
  const members = clientUrls.map((urls) => urls.map(parseAddress).filter((address) => address?.kind === "tcp"));
  return ({ localAddress, localPort }: Pick<Socket, "localAddress" | "localPort">, authority: string | undefined) => {
    if (authority === undefined || localAddress === undefined) return false;
    const dialed = parseAddress(`http://${authority}`);
    if (dialed?.kind !== "tcp") return true;
    const isDialed = (host: string, port: number | undefined): boolean =>
      host === dialed.host && (port === dialed.port || !/:\d+$/.test(authority));
    if (isDialed(localAddress.replace(/^::ffff:/, ""), localPort) || isDialed("localhost", localPort)) return false;
    return members.filter((addresses) => addresses.some(({ host, port }) => isDialed(host, port))).length !== 1;
  };
}
