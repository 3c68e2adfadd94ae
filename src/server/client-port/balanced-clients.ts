import type { ConnectionChoice } from "../../api/rpc.ts";
import type { Env, Timer } from "../../platform/env.ts";
import { parseAddress } from "../../platform/network/address.ts";
import type { Server } from "../member/server.ts";
import type { ClientListener } from "./client-listener.ts";

interface Options {
  readonly env: Env;
  readonly stopping: AbortSignal;
  readonly electionMs: number;
  readonly requestTimeoutMs: number;
}

/**
 * While the member is stuck, the clients that have come through a balancer get a new connection for their next calls. Running calls and
 * streams go on. The balancer may send a client back, so this is repeated after a pause that doubles.
 *
 * A balancer without a ready member refuses connections, and a client would then be worse off than on its old one. So unless a peer says
 * that it serves, the member moves clients only at the moment when it gets stuck, and only those that connect again at once.
 */
export function moveBalancedClients(
  { readiness, state }: Pick<Server, "readiness" | "state">,
  clients: Pick<ClientListener, "renewConnections">,
  { env, stopping, electionMs, requestTimeoutMs }: Options,
): void {
  let timer: Timer | undefined;
  const renew = (pauseMs: number, hasJustGotStuck = false): void => {
    timer?.cancel();
    const { sendingAway } = readiness;
    if (!sendingAway?.isStuck || stopping.aborted) return;
    const isBalanced = balancedIn({ state });
    if (sendingAway.hasServingPeer) clients.renewConnections(isBalanced);
    else if (hasJustGotStuck)
      clients.renewConnections((socket, first) => connectsAtOnce(first?.userAgent) && isBalanced(socket, first));
    timer = env.setTimer(() => renew(Math.min(2 * pauseMs, requestTimeoutMs)), pauseMs);
  };
  readiness.onSendAway(() => renew(electionMs, true));
  stopping.addEventListener("abort", () => timer?.cancel());
}

export const balancedIn = ({ state }: Pick<Server, "state">): ConnectionChoice =>
  balancedAmong(state.cluster.members().map(({ clientURLs }) => clientURLs));

/** etcd's clients for Go and Java keep a connection to each endpoint. Other clients connect for their next call. */
const connectsAtOnce = (userAgent = ""): boolean => /grpc-(go|java)/.test(userAgent);

/**
 * Chooses the clients for which a new connection may lead to another member. That is not so if the client has dialed the address of the
 * socket, or a name that only one member advertises. This can be another member, because older Go clients name their first endpoint on
 * all connections.
 */
export function balancedAmong(clientUrls: readonly (readonly string[])[]): ConnectionChoice {
  const members = clientUrls.map((urls) => urls.map(parseAddress).filter((address) => address?.kind === "tcp"));
  return ({ localAddress, localPort }, first) => {
    const authority = first?.authority;
    if (authority === undefined || localAddress === undefined) return false;
    const dialed = parseAddress(`http://${authority}`);
    if (dialed?.kind !== "tcp") return true;
    const isDialed = (host: string, port: number | undefined): boolean =>
      host === dialed.host && (port === dialed.port || !/:\d+$/.test(authority));
    if (isDialed(localAddress.replace(/^::ffff:/, ""), localPort) || isDialed("localhost", localPort)) return false;
    return members.filter((addresses) => addresses.some(({ host, port }) => isDialed(host, port))).length !== 1;
  };
}
