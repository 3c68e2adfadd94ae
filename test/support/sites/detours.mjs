/**
 * Loaded with NODE_OPTIONS=--import. The variable DETOURS maps the ports of other sites to those of their relays. All members know
 * a peer by the same URL, so without this file, its neighbours would also reach it through the relay.
 */
import { Socket } from "node:net";

const detours = JSON.parse(process.env.DETOURS);
const { connect } = Socket.prototype;

Socket.prototype.connect = function (...args) {
  // net.connect passes its arguments as one array.
  const [options, ...rest] = args.flat();
  const port = detours[options.port];
  return connect.apply(this, port === undefined ? args : [{ ...options, port }, ...rest]);
};
