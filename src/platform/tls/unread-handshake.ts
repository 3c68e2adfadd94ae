import { TLSSocket } from "node:tls";

interface WithHandle {
  readonly _handle?: { hasPendingRead?: () => boolean } | null;
}

/**
 * Prepares a socket for an HTTP request, if it is connected and has just begun its TLS handshake. Returns the socket.
 *
 * Node 22 and later fail a request with "socket hang up" if its socket has unread bytes, which could be a response to an earlier
 * request. A new connection can have such bytes, too:
 * 1. The client sends its hello.
 * 2. The server's half of the handshake arrives.
 * 3. The request gets the socket.
 *
 * Waiting for the handshake would not help, because the server then sends session tickets. So this function turns the check off
 * until the handshake ends. Later requests on the same connection are checked as usual.
 */
export function allowUnreadHandshake<Stream>(socket: Stream): Stream {
  if (!(socket instanceof TLSSocket)) return socket;
  const handle = (socket as WithHandle)._handle;
  if (handle?.hasPendingRead === undefined) return socket;
  const { hasPendingRead } = handle;
  handle.hasPendingRead = () => false;
  socket.once("secureConnect", () => {
    handle.hasPendingRead = hasPendingRead;
  });
  return socket;
}
