/** The relays between distant members. They have their own process, so that large responses to the test delay no heartbeat. */
import { Relay, type Route } from "../support/distant-cluster.ts";

const routes: Route[] = JSON.parse(process.argv[2] as string);
const relays = routes.map(({ port, target }) => new Relay(port, target, 0));
process.on("disconnect", () => process.exit());
process.on("message", (delayMs: number) => {
  for (const relay of relays) relay.delayMs = delayMs;
});
