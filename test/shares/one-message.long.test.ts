import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { startForTest } from "../support/fixtures.ts";
import { compactAll, PATIENCE } from "../support/requests.ts";
import { PREFIX, Stage } from "./stage.ts";
import { TRANSPORTS, watchOver } from "./watch-clients.ts";

test("W-7 a large revision is one message on each transport, and one chunk of HTTP, although it is compacted at once", async () => {
  // The audit log wraps each stream, and must pass its parts on.
  const cluster = await startForTest(1, (_place, _all, directory) => [`--audit-log=${directory}/audit`]);
  const stage = new Stage(cluster, cluster.member(0), 0);
  const socket = connect(stage.leader.clientPort, "127.0.0.1");
  onTestFinished(() => {
    stage.callers.close();
    socket.destroy();
  });
  let http = "";
  const body = JSON.stringify({
    create_request: { key: btoa(PREFIX.key), range_end: btoa(PREFIX.rangeEnd), filters: ["NOPUT"] },
  });
  socket.on("data", (data) => (http += data));
  socket.write(`POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
  await expect.poll(() => http).toContain("created");
  await stage.putSmall(10_000);
  const got = await Promise.all(TRANSPORTS.map((transport) => watchOver(transport, stage, { prevKv: true })));
  await stage.client.unary(rpcs.KVDeleteRange, PREFIX, PATIENCE);
  await stage.client.put(PREFIX.key, "");
  await compactAll(stage.client);
  await expect.poll(() => got).toEqual(Array(3).fill([10_000, 1]));
  await expect.poll(() => http.split("\r\n").map((chunk) => chunk.split("DELETE").length - 1)).toContain(10_000);
});
