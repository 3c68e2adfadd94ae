/** Tasks that have worked go on after their permission or their password was away. */
import { expect, onTestFinished, test, vi } from "vitest";
import { connect, type RequestError } from "../../src/client/exports.ts";
import { quorate, startCluster } from "../support/cluster.ts";
import { etcdBinary } from "../support/etcdctl.ts";
import { until } from "../support/until.ts";

const range = { prefix: "app/" };

test.for([
  { server: "Quorate", binary: quorate },
  { server: "etcd", binary: etcdBinary },
])("each task reports its denials and goes on, with $server", async ({ binary }) => {
  const cluster = await startCluster(1, ["--bcrypt-cost=4"], binary);
  onTestFinished(() => cluster.destroy());
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const hasWarned = (text: string): boolean => warn.mock.calls.some(([warning]) => String(warning).includes(text));
  const { endpoints } = cluster;
  await using admin = connect({ endpoints, timeoutMs: 60_000, user: { name: "root", password: "r" } });
  const { access } = admin;
  for (const name of ["root", "app"]) {
    await access.addUser(name, name.slice(0, 1));
    await access.addRole(name);
    await access.giveRole(name, name);
  }
  await access.allow("app", { level: "readwrite", range });
  await access.enable();

  let password = "a";
  await using db = connect({ endpoints, namespace: "app/", user: () => ({ name: "app", password }) });
  const reports = new Set<string>();
  const reporting = (task: string) => ({
    onRetry: (error: Error) => reports.add(`${task} ${(error as RequestError).reason}`),
  });
  const stopping = new AbortController();
  const terms: string[] = [];
  const lead = (name: string) =>
    db.election("e").lead(
      name,
      ({ signal }) => {
        terms.push(name);
        return new Promise((resolve) => signal.addEventListener("abort", resolve));
      },
      { ...reporting(name), signal: stopping.signal },
    );
  const leading = [lead("first"), lead("second")];
  const registration = await db.register("instance", "up", reporting("register"));
  const copy = await db.liveCopy("theme", reporting("copy"));
  const changes = (await db.watch("theme"))[Symbol.asyncIterator]();
  let change = changes.next();
  const lock = await db.lock("lock");
  const waiting = db.lock("lock");
  const leaders = db.election("e").leaders();
  await leaders.next();
  const nextLeader = leaders.next();
  await db.claimRun("job", 1);
  await until(async () => terms.length === 1 && (await db.count({ prefix: "lock/" })) === 2);

  // etcd checks the permission of a watch only when it is created.
  await access.forbid("app", range);
  await cluster.member(0).kill();
  cluster.member(0).start();
  await cluster.member(0).ready();
  const claim = db.claimRun("job", 60_000, reporting("claim"));
  await expect(db.claimRun("new job", 1)).rejects.toMatchObject({ reason: "permissionDenied" });
  for (const task of ["first", "second", "register", "copy", "claim"]) {
    await until(`${task} reports`, () => reports.has(`${task} permissionDenied`));
  }
  await until(() => hasWarned("a watch keeps trying: etcdserver: permission denied"));
  expect(copy.isCurrent).toBe(false);
  await admin.put("app/theme", "dark");
  await access.allow("app", { level: "readwrite", range });
  expect((await change).value).toMatchObject({ value: "dark" });
  expect(await claim).toBe(true);
  await until(() => terms.length > 1 && copy.get("theme")?.value === "dark");
  expect((await nextLeader).done).toBe(false);

  change = changes.next();
  await access.changePassword("app", "b");
  await until(() => reports.has("copy authFailed"));
  await admin.delete("app/instance");
  await admin.put("app/theme", "light");
  password = "b";
  expect((await change).value).toMatchObject({ value: "light" });
  await until(async () => copy.get("theme")?.value === "light" && (await db.get("instance")) !== undefined);
  await lock.release();
  await (await waiting).release();
  stopping.abort();
  await Promise.all([...leading, registration.close()]);
});
