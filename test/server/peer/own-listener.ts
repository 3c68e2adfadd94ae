import { openPeerTransport, type PeerTransportOptions } from "../../../src/server/peer/http-transport.ts";
import { PeerListener, type PeerListenerOptions } from "../../../src/server/peer/peer-listener.ts";

/** Opens a transport whose port closes with it, like that of a process that ends. */
export async function openWithListener(options: PeerListenerOptions & Omit<PeerTransportOptions, "listener">) {
  const listener = new PeerListener(options);
  const transport = await openPeerTransport({ ...options, listener });
  const close = transport.close.bind(transport);
  transport.close = async () => void (await Promise.all([close(), listener.close()]));
  return transport;
}
