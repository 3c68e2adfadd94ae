/** The DNS server and the HTTP proxy of a namespace (namespace.ts). They end with the standard input. */
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect } from "node:net";
import { pipeline } from "node:stream";
import { parseAddress, placeOf } from "../../../src/platform/network/address.ts";
import { DnsServer } from "../../server/datadir/discovery/dns-server.ts";

const [tunnelFile, records] = process.argv.slice(2) as [string, string];

await DnsServer.open(JSON.parse(records), 53);

const proxy = createServer().on("connect", ({ url, headers }, client) => {
  const user = atob(headers["proxy-authorization"]?.replace("Basic ", "") ?? "");
  appendFileSync(tunnelFile, `${user === "" ? "" : `${user}@`}${url}\n`);
  const address = parseAddress(`http://${url}`);
  if (address === undefined) return void client.end("HTTP/1.1 400 Bad Request\r\n\r\n");
  client.write("HTTP/1.1 200 OK\r\n\r\n");
  // The client sees every failure as the end of its tunnel.
  pipeline(client, connect(placeOf(address)), client, () => client.destroy());
});
await once(proxy.listen(3128, "127.0.0.1"), "listening");

process.stdin.resume().on("end", () => process.exit());
console.log("ready");
