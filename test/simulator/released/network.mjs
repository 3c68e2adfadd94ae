import { decodeMessage } from "released:src/server/peer/message-codec.ts";
import { PeerCallError } from "released:src/server/peer/transport.ts";
import { encode } from "../../../proto/codec.ts";
import { Message } from "../../../proto/generated/raftpb.ts";
import { toWire } from "../../../src/server/peer/message-codec.ts";

/** The network of a host, with the error class and the decoder of the release. */
export function networkOf(host) {
  return {
    askPeer: (...request) => withOwnErrors(host.askPeer(...request)),
    async createTransport(identity, callbacks) {
      const receive = callbacks.onMessage.bind(callbacks);
      callbacks.onMessage = (message) => receive(decodeMessage(encode(Message, toWire(message))));
      const transport = await host.createTransport(identity, callbacks);
      return {
        ...transport,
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
