import { writeFile } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { ApiClient } from "../../support/client.ts";
import { type Cluster, quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { directoryForTest, startForTest } from "../../support/fixtures.ts";
import { until } from "../../support/until.ts";

const LIMIT = 256;
/** On each port, more connections than the process may have open files. */
const SILENT = 300;
const VALUE = "v".repeat(200_000);

/** A member whose process may have few files open. */
async function limitedMember(): Promise<Cluster> {
  const program = join(directoryForTest(), "quorate");
  await writeFile(program, `#!/bin/sh\nulimit -n ${LIMIT} && exec "${quorate}" "$@"\n`, { mode: 0o755 });
  // Small log files and a store that flushes all the time: both open files while the ports are full.
  return await startForTest(1, ["--wal-segment-bytes=1000000", "--backend-batch-interval=20ms"], program);
}

function silent(port: number): Socket {
  const socket = connect(port, "127.0.0.1");
  // The member may close or reset the connection, which the test checks.
  socket.on("error", () => undefined);
  onTestFinished(() => void socket.destroy());
  socket.resume();
  return socket;
}

function connectedOrClosed(socket: Socket): Promise<void> {
  return new Promise((resolve) => {
    socket.once("connect", () => resolve());
    socket.once("close", () => resolve());
  });
}

describe("connections that take all open files of the process", () => {
  test("do not stop a member: existing clients are served, and new ones again when the connections have gone", async () => {
    const cluster = await limitedMember();
    const member = cluster.member(0);
    const client = cluster.client();
    const sockets: Socket[] = [];
    expect(member.log).toContain('"open-files":256,"client-connections":45,"peer-connections":45');
    await client.put("before", "1");
    for (const port of [member.clientPort, member.peerPort]) {
      for (let i = 0; i < SILENT; i++) sockets.push(silent(port));
    }
    await Promise.all(sockets.map(connectedOrClosed));
    await until("both ports refuse", () => {
      return [`"limit":45,"refused":1`, "refused a peer connection"].every((words) => member.log.includes(words));
    });
    for (let i = 0; i < 40; i++) await client.put(`during/${i}`, VALUE);
    for (const socket of sockets) socket.destroy();
    await until("a new client is served", async () => {
      const other = new ApiClient(member.endpoint);
      try {
        return (await other.get("during/39"))?.value.length === VALUE.length;
      } catch {
        return false;
      } finally {
        other.close();
      }
    });
    expect(member.running).toBe(true);
  });

  test("a limit that is too low for any client is refused at the start, with advice", async () => {
    const start = `ulimit -n 170 && exec "$0" --data-dir "$1"`;
    const { code, stderr } = await run("/bin/sh", ["-c", start, quorate, join(directoryForTest(), "data")]);
    expect(code).toBe(1);
    expect(stderr).toContain("this process may have only 170 files open, and a member needs 190: raise it (ulimit -n");
  });
});
