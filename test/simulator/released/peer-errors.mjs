import { PeerCallError } from "released:src/peer/transport.ts";

/** The network of a host, with the error class of the release. */
export function networkOf(host) {
  return {
    askPeer: (...request) => withOwnErrors(host.askPeer(...request)),
    async createTransport(identity, callbacks) {
      const transport = await host.createTransport(identity, callbacks);
      return {
        ...transport,
        addresses: [],
        sendSnapshot: (...snapshot) => withOwnErrors(transport.sendSnapshot(...snapshot)),
        request: (...request) => withOwnErrors(transport.request(...request)),
      };
    },
  };
}

async function withOwnErrors(work) {
  try {
    return await work;
  } catch (error) {
    throw error?.name === "PeerCallError" ? new PeerCallError(error.message, error.connected, error) : error;
  }
}
