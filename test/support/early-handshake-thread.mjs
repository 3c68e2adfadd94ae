/** The server of early-handshake.ts. It runs in a thread, so that it answers while the test's thread is blocked. */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { Duplex, pipeline, Writable } from "node:stream";
import { TLSSocket } from "node:tls";
import { parentPort, workerData } from "node:worker_threads";

const { port, plainPort, cert, key, isTunnel, hasAnswered } = workerData;

createServer(async (client) => {
  if (isTunnel) {
    await once(client, "data");
    client.write("HTTP/1.1 200 OK\r\n\r\n");
  }
  const writable = new Writable({
    write(bytes, _, done) {
      client.write(bytes, (error) => {
        Atomics.store(hasAnswered, 0, 1);
        Atomics.notify(hasAnswered, 0);
        done(error);
      });
    },
  });
  const secured = new TLSSocket(Duplex.from({ readable: client, writable }), { isServer: true, cert, key });
  // The client reports a broken connection.
  pipeline(secured, connect(plainPort, "127.0.0.1"), secured, () => undefined);
}).listen(port, "127.0.0.1", () => parentPort.postMessage("listening"));
