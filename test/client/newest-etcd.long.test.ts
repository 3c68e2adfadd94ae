/** etcd 3.7 leaves the lease out of a range with `keysOnly`. */
import { expect, onTestFinished, test, vi } from "vitest";
import { Connection } from "../../src/client/connection.ts";
import { Endpoint } from "../../src/client/endpoint.ts";
import { Endpoints } from "../../src/client/endpoints.ts";
import { connect } from "../../src/client/exports.ts";
import { wireRange } from "../../src/client/key-range.ts";
import { Login } from "../../src/client/login.ts";
import { CommandChannel } from "../../src/tools/cli/connection/channel/command-channel.ts";
import { LeasedKeys } from "../../src/tools/console/live/leased-keys.ts";
import { newestEtcdBinary } from "../support/etcdctl.ts";
import { startForTest } from "../support/fixtures.ts";

async function withLock() {
  const { endpoints } = await startForTest(1, [], newestEtcdBinary);
  const db = connect({ endpoints });
  onTestFinished(() => db.close());
  return { endpoints, db, lock: await db.lock("jobs") };
}

test("the holder of a lock causes no warning of a foreign key", async () => {
  const emitted = vi.spyOn(process, "emitWarning");
  const { db } = await withLock();
  expect(await db.tryLock("jobs")).toBeUndefined();
  expect(emitted).not.toHaveBeenCalled();
});

test("the console finds the holder of a lock", async () => {
  const { endpoints, lock } = await withLock();
  const url = `http://${endpoints[0]}`;
  const channel = new CommandChannel(url, { keepaliveMs: 60_000, keepaliveTimeoutMs: 60_000 });
  const connection = new Connection(new Endpoints([new Endpoint(url, channel)]), new Login(undefined), 30_000);
  const leased = new LeasedKeys(connection, [wireRange({ prefix: "" })]);
  onTestFinished(() => {
    leased.close();
    connection.close();
  });
  await leased.loaded;
  expect([...leased.keys.keys()]).toEqual([lock.key]);
});
