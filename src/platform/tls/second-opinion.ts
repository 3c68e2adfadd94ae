import type { TLSSocket } from "node:tls";
import { wallClock } from "../node-env.ts";
import { chainFault, chainOf, FAULTS, type Use } from "./chain.ts";
import type { TlsContext } from "./tls-context.ts";

type VerifyError = NodeJS.ErrnoException | null;

/**
 * Makes a socket accept a chain that OpenSSL refuses and Go accepts, such as one with anyExtendedKeyUsage. Must be called
 * before the handshake ends. Further calls change nothing.
 *
 * OpenSSL reports only the last fault of a chain, so INVALID_PURPOSE can hide that no trusted authority has signed it.
 * Therefore no fault is ever ignored: the whole chain is verified again.
 *
 * Node has no option for this. It asks `verifyError` of the socket's handle, which is replaced here. If a version of
 * Node does not ask that method, it only refuses more certificates.
 */
export function reconsiderRefusal(socket: TLSSocket, context: TlsContext, use: Use): void {
  const handle: { verifyError?: () => VerifyError } | null | undefined = Reflect.get(socket, "_handle");
  if (handle?.verifyError === undefined || Object.hasOwn(handle, "verifyError")) return;
  const ofOpenSsl = handle.verifyError.bind(handle);
  handle.verifyError = () => {
    const error = ofOpenSsl();
    if (!error) return error;
    const shown = socket.getPeerCertificate(true);
    if (shown?.raw === undefined) return error;
    const chain = chainOf(shown).map(({ raw }) => raw);
    const fault = chainFault(chain, context.authorities, use, wallClock());
    if (fault === undefined) return null;
    // The purpose may be acceptable, and then it would be the wrong reason.
    return error.code === "INVALID_PURPOSE" ? Object.assign(new Error(FAULTS[fault]), { code: fault }) : error;
  };
}
